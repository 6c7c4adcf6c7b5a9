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
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
---
# The kubelet's probes, `kubectl exec` and `kubectl port-forward` need no rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: regraft-agent
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: agent
      app.kubernetes.io/instance: regraft
      app.kubernetes.io/name: regraft
  policyTypes: [Ingress]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: regraft-agent
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: regraft-agent
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft-agent:connect
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:healing
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:health
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:logs
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft-agent:metrics
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:replace-pods
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft:regraft-agent:scaling
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:apply
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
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
  name: regraft:regraft-agent:connect
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:connect
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:healing
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:healing
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:health
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:health
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:logs
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:logs
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:metrics
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:metrics
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:replace-pods
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:replace-pods
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:scaling
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:scaling
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: regraft:regraft-agent:apply
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: regraft:regraft-agent:apply
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: regraft:regraft-agent:inventories
  namespace: "regraft-system"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: regraft:regraft-agent:inventories
  namespace: "regraft-system"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: regraft:regraft-agent:inventories
subjects:
  - kind: ServiceAccount
    name: regraft-agent
    namespace: "regraft"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: regraft-agent
  namespace: "regraft"
  labels:
    app.kubernetes.io/name: "regraft"
    app.kubernetes.io/instance: "regraft"
    app.kubernetes.io/component: agent
    app.kubernetes.io/version: "0.3.0"
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels:
      app.kubernetes.io/name: "regraft"
      app.kubernetes.io/instance: "regraft"
      app.kubernetes.io/component: agent
  template:
    metadata:
      labels:
        app.kubernetes.io/component: agent
        app.kubernetes.io/instance: regraft
        app.kubernetes.io/name: regraft
    spec:
      serviceAccountName: regraft-agent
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
      containers:
        - name: regraft
          image: "registry.example.com/regraft:0.3.0"
          imagePullPolicy: IfNotPresent
          ports:
            - { name: http, containerPort: 7301, protocol: TCP }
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
            - agent
            - --address=regraft.example.com:7601
            - --ca=/secrets/regraft-agent-tls/ca.crt
            - --cert=/secrets/regraft-agent-tls/tls.crt
            - --key=/secrets/regraft-agent-tls/tls.key
            - --kubeconfig=/etc/regraft/in-cluster.kubeconfig
            - --http=0.0.0.0:7301
            - --log-format=json
          volumeMounts:
            - { name: config, mountPath: /etc/regraft, readOnly: true }
            - { name: secret-0, mountPath: /secrets/regraft-agent-tls, readOnly: true }
      volumes:
        - name: config
          configMap: { name: regraft-agent }
        - name: secret-0
          secret: { secretName: "regraft-agent-tls", defaultMode: 288 }
