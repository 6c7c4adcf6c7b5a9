# Rendered from deploy/chart. Replace the example.com addresses first: docs/start/install.md#without-helm
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    pod-security.kubernetes.io/enforce: restricted
  name: regraft
---
# regraft keeps an inventory of each application here.
apiVersion: v1
kind: Namespace
metadata:
  name: regraft-system
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
---
# The kubelet's probes, `kubectl exec` and `kubectl port-forward` need no rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: member
      app.kubernetes.io/instance: regraft
      app.kubernetes.io/name: regraft
  policyTypes: [Ingress]
  ingress:
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: member
            app.kubernetes.io/instance: regraft
            app.kubernetes.io/name: regraft
      ports:
      - port: 7101
        protocol: TCP
      - port: 7201
        protocol: TCP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "regraft"
      app.kubernetes.io/instance: "regraft"
      app.kubernetes.io/component: member
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
---
# The first member writes ca.pem and ca-key.pem into this Secret. It has no `data` here, so an upgrade leaves both alone.
apiVersion: v1
kind: Secret
metadata:
  name: regraft-ca
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
type: Opaque
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
data:
  in-cluster.kubeconfig: |
    apiVersion: v1
    kind: Config
    current-context: in-cluster
    contexts:
      - name: in-cluster
        context: { cluster: in-cluster, user: in-cluster }
    clusters:
      - name: in-cluster
        cluster:
          server: "https://kubernetes.default.svc"
          certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    users:
      - name: in-cluster
        user:
          tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
  regraft-0.yaml: |
    certificates:
      dir: /run/regraft/certs
      hosts:
      - regraft-0.regraft-members.regraft.svc.cluster.local
      - regraft-0.regraft-members.regraft.svc
      - regraft.regraft.svc.cluster.local
      - regraft.regraft.svc
      kubeconfig: in-cluster.kubeconfig
      secret: regraft/regraft-ca
    cluster: regraft
    clusters:
    - kubeconfig: in-cluster.kubeconfig
      name: in-cluster
    dataDir: /var/lib/regraft/data
    listen:
      admin: 0.0.0.0:7201
      http: 0.0.0.0:7301
      raft: 0.0.0.0:7101
      socket: /run/regraft/admin.sock
    log:
      format: json
      level: info
    member:
      id: 1
      name: regraft-0
      rejoin: true
    peers:
    - admin: regraft-0.regraft-members.regraft.svc.cluster.local:7201
      id: 1
      raft: regraft-0.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-1.regraft-members.regraft.svc.cluster.local:7201
      id: 2
      raft: regraft-1.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-2.regraft-members.regraft.svc.cluster.local:7201
      id: 3
      raft: regraft-2.regraft-members.regraft.svc.cluster.local:7101
    repositories:
    - branch: main
      credentials:
        passwordFile: /secrets/fleet-git/password
      name: fleet
      url: https://git.example.com/fleet.git
  regraft-1.yaml: |
    certificates:
      dir: /run/regraft/certs
      hosts:
      - regraft-1.regraft-members.regraft.svc.cluster.local
      - regraft-1.regraft-members.regraft.svc
      - regraft.regraft.svc.cluster.local
      - regraft.regraft.svc
      kubeconfig: in-cluster.kubeconfig
      secret: regraft/regraft-ca
    cluster: regraft
    clusters:
    - kubeconfig: in-cluster.kubeconfig
      name: in-cluster
    dataDir: /var/lib/regraft/data
    listen:
      admin: 0.0.0.0:7201
      http: 0.0.0.0:7301
      raft: 0.0.0.0:7101
      socket: /run/regraft/admin.sock
    log:
      format: json
      level: info
    member:
      id: 2
      name: regraft-1
      rejoin: true
    peers:
    - admin: regraft-0.regraft-members.regraft.svc.cluster.local:7201
      id: 1
      raft: regraft-0.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-1.regraft-members.regraft.svc.cluster.local:7201
      id: 2
      raft: regraft-1.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-2.regraft-members.regraft.svc.cluster.local:7201
      id: 3
      raft: regraft-2.regraft-members.regraft.svc.cluster.local:7101
    repositories:
    - branch: main
      credentials:
        passwordFile: /secrets/fleet-git/password
      name: fleet
      url: https://git.example.com/fleet.git
  regraft-2.yaml: |
    certificates:
      dir: /run/regraft/certs
      hosts:
      - regraft-2.regraft-members.regraft.svc.cluster.local
      - regraft-2.regraft-members.regraft.svc
      - regraft.regraft.svc.cluster.local
      - regraft.regraft.svc
      kubeconfig: in-cluster.kubeconfig
      secret: regraft/regraft-ca
    cluster: regraft
    clusters:
    - kubeconfig: in-cluster.kubeconfig
      name: in-cluster
    dataDir: /var/lib/regraft/data
    listen:
      admin: 0.0.0.0:7201
      http: 0.0.0.0:7301
      raft: 0.0.0.0:7101
      socket: /run/regraft/admin.sock
    log:
      format: json
      level: info
    member:
      id: 3
      name: regraft-2
      rejoin: true
    peers:
    - admin: regraft-0.regraft-members.regraft.svc.cluster.local:7201
      id: 1
      raft: regraft-0.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-1.regraft-members.regraft.svc.cluster.local:7201
      id: 2
      raft: regraft-1.regraft-members.regraft.svc.cluster.local:7101
    - admin: regraft-2.regraft-members.regraft.svc.cluster.local:7201
      id: 3
      raft: regraft-2.regraft-members.regraft.svc.cluster.local:7101
    repositories:
    - branch: main
      credentials:
        passwordFile: /secrets/fleet-git/password
      name: fleet
      url: https://git.example.com/fleet.git
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:connect
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system, regraft-system]
    verbs: [get, list]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:healing
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [events, nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, watch]
  - apiGroups: [wgpolicyk8s.io]
    resources: [policyreports]
    verbs: [list, watch]
  - apiGroups: [openreports.io]
    resources: [reports]
    verbs: [list, watch]
  - apiGroups: [chaos-mesh.org]
    resources: [podchaos, networkchaos, stresschaos, iochaos, timechaos, dnschaos, httpchaos, jvmchaos, kernelchaos, blockchaos]
    verbs: [list, watch]
  - apiGroups: [litmuschaos.io]
    resources: [chaosengines]
    verbs: [list, watch]
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [list, watch]
  - apiGroups: [core.strimzi.io]
    resources: [strimzipodsets]
    verbs: [list, watch]
  - apiGroups: [serving.knative.dev]
    resources: [configurations, revisions]
    verbs: [list, watch]
  - apiGroups: [networking.istio.io]
    resources: [destinationrules]
    verbs: [list, watch]
  - apiGroups: [flagger.app]
    resources: [canaries]
    verbs: [list, watch]
  - apiGroups: [autoscaling.k8s.io]
    resources: [verticalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [karpenter.sh]
    resources: [nodepools]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-autoscaler-status]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [kured]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:health
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:logs
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:metrics
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:replace-pods
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:scaling
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [keda.sh]
    resources: [scaledobjects]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft:apply
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    - persistentvolumeclaims
    - serviceaccounts
    - services
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - apps
    resources:
    - daemonsets
    - deployments
    - statefulsets
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - autoscaling
    resources:
    - horizontalpodautoscalers
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - batch
    resources:
    - cronjobs
    - jobs
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - networking.k8s.io
    resources:
    - ingresses
    - networkpolicies
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - policy
    resources:
    - poddisruptionbudgets
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
  - apiGroups:
    - ""
    resources:
    - pods
    verbs:
    - patch
  - apiGroups:
    - ""
    resources:
    - pods/eviction
    verbs:
    - create
  - apiGroups:
    - ""
    resources:
    - namespaces
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - update
    - delete
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:connect
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:connect
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:healing
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:healing
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:health
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:health
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:logs
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:logs
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:metrics
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:metrics
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:replace-pods
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:replace-pods
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:scaling
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:scaling
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft:apply
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft:apply
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: regraft:regraft:certificates
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [regraft-ca]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: regraft:regraft:inventories
  namespace: "regraft-system"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: regraft:regraft:certificates
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: regraft:regraft:certificates
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: regraft:regraft:inventories
  namespace: "regraft-system"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: regraft:regraft:inventories
subjects:
  - kind: ServiceAccount
    name: regraft
    namespace: "regraft"
---
apiVersion: v1
kind: Service
metadata:
  name: regraft-members
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
    regraft.dev/service: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
  ports:
    - name: raft
      port: 7101
      targetPort: raft
      protocol: TCP
    - name: admin
      port: 7201
      targetPort: admin
      protocol: TCP
    - name: http
      port: 7301
      targetPort: http
      protocol: TCP
---
apiVersion: v1
kind: Service
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
  ports:
    - name: admin
      port: 7201
      targetPort: admin
      protocol: TCP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: regraft
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: member
    app.kubernetes.io/version: "0.3.0"
spec:
  replicas: 3
  serviceName: regraft-members
  # No member is ready without a majority, so all must start together.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: "regraft"
      app.kubernetes.io/instance: "regraft"
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/component: member
        app.kubernetes.io/instance: regraft
        app.kubernetes.io/name: regraft
    spec:
      serviceAccountName: regraft
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: member
                  app.kubernetes.io/instance: regraft
                  app.kubernetes.io/name: regraft
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: member
            app.kubernetes.io/instance: regraft
            app.kubernetes.io/name: regraft
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: regraft
          image: "registry.example.com/regraft:0.3.0"
          imagePullPolicy: IfNotPresent
          ports:
            - { name: admin, containerPort: 7201, protocol: TCP }
            - { name: http, containerPort: 7301, protocol: TCP }
            - { name: raft, containerPort: 7101, protocol: TCP }
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            failureThreshold: 3
            periodSeconds: 2
            timeoutSeconds: 3
          startupProbe:
            httpGet: { path: /healthz, port: http }
            failureThreshold: 600
            periodSeconds: 1
            timeoutSeconds: 3
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - serve
            - --config=/etc/regraft/$(POD_NAME).yaml
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { apiVersion: v1, fieldPath: metadata.name }
            - name: REGRAFT_ADDRESS
              value: unix:/run/regraft/admin.sock
          lifecycle:
            preStop:
              exec:
                command: [/usr/bin/regraft, members, step-down]
          volumeMounts:
            - { name: data, mountPath: /var/lib/regraft }
            - { name: run, mountPath: /run/regraft }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/regraft, readOnly: true }
            - { name: secret-0, mountPath: /secrets/fleet-git, readOnly: true }
      volumes:
        - name: run
          emptyDir: { medium: Memory, sizeLimit: 8Mi }
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: { name: regraft }
        - name: secret-0
          secret: { secretName: "fleet-git", defaultMode: 288 }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: "regraft"
          app.kubernetes.io/instance: "regraft"
          app.kubernetes.io/component: member
        # The data depends on both. Kubernetes refuses to change a claim's template, and so guards them.
        annotations:
          regraft.dev/replicas: "3"
          regraft.dev/cluster-id: "regraft"
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 8Gi
