# values.schema.json describes and checks every value. docs/start/install.md#helm-chart is the manual.
# No value holds a secret: values only name Secrets in the namespace of the release.

# member: regraft itself. agent: lets members elsewhere manage this cluster, which they cannot reach.
role: member

# 3, or 1. You cannot change `replicas` or `clusterId` while the volumes exist.
replicas: 3
# `cluster` in the members' configuration. It is part of their certificates and their data.
clusterId: regraft

# One member in each of three clusters, with a release in each: docs/run/regions.md.
regions:
  # The three members, in a fixed order. A release runs those whose `cluster` is its `inCluster.name`.
  members: []
  #  - { cluster: eu-west, host: regraft-eu.example.com }   # `host` leads to the member's Service
  #  - { cluster: us-east, host: regraft-us.example.com }
  #  - { cluster: ap-south, host: 192.0.2.7, service: { annotations: {} } }   # merged into `service` below
  # Each member's own Service, for the other members (7101, 7201) and for agents. It must pass TLS through.
  service:
    type: LoadBalancer
    annotations: {}

image:
  # The registry and name of the image. A packed chart refers to the image that was packed with it.
  repository: regraft
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:...
  digest: ""
  pullPolicy: IfNotPresent
  # For an image of one architecture: amd64 or arm64. Pods run only on such nodes. Empty, for an image of both: on any node.
  # The packed chart matches its image. An architecture in `nodeSelector`, or in a required node affinity, replaces it.
  architecture: ""
imagePullSecrets: []

# The branches that the members track.
repositories: []
#  - name: fleet
#    url: https://git.example.com/fleet.git
#    branch: main
#    pollInterval: 30s
#    credentials:
#      secretName: fleet-git
#      type: password          # the key `password`; token: `bearerToken`; ssh: `identity` and `known_hosts`
#      username: git
#      # githubApp: { appId: 123456 }   # instead of `type`: the key `githubAppPrivateKey`
#    commitMessage: "OPS-1 {subject}"
#    proposalBranch: "fix/OPS-1-regraft-{plan}"
#    caSecretName: fleet-git   # the key `ca.crt`
#    webhook:
#      secretName: fleet-hook  # the key `token`
#    forge:
#      kind: github            # or gitlab, gitea, forgejo: proposals become pull requests
#      secretName: fleet-api   # the key `token`; without it, the password or token of `credentials`
#    verify: { keyFiles: [/secrets/signing/allowed_signers] }   # see extraSecrets
#    sign: { keyFile: /secrets/signing/key }

# Heals the applications of Flux and Argo CD, which keep deploying: docs/start/install.md#beside-flux-or-argo-cd.
alongside:
  # Without `repositories`, regraft then only reads the cluster. For an agent, this section only grants rights.
  enabled: false
  # Where the deployers run. `[]`: all clusters. Without a value, as when all entries are commented out: none.
  clusters: []
  # regraft's cluster for an Argo CD server or name, or for a Flux kubeConfig's NAMESPACE/SECRET.
  destinations: {}
  # regraft fetches only the repositories below these prefixes. The fields are those of `repositories`.
  git: []
  #  - url: https://git.example.com/team
  #    credentials: { secretName: team-git }
  # The first match counts. Without one, the mode is observe.
  rules: []
  #  - { namespaces: [staging-*], mode: auto, policy: quick }
  #  - { mode: propose }
  # Objects as in `.regraft/`. The Policy `default` applies to all applications.
  policies: []
  #  - { kind: Policy, metadata: { name: quick }, spec: { confirmFor: 30s } }
  # Honours regraft.dev/mode and regraft.dev/policy on the deployers' objects.
  annotations: false
  # refresh: asks the deployer to fetch a repair at once. terminate: ends an Argo CD sync that holds a repair up.
  # deletePod: deletes a broken pod that blocks the revert of a StatefulSet; `rbac.apply.namespaces` limits that right.
  allow: []
  # With `allow`: lets regraft patch only those fields. It needs Kubernetes 1.30.
  admissionPolicy: true
  # Grants `rbac.apply` without `repositories` too, for an agent that also serves regraft's own applications.
  keepApplyRights: false
  # API groups of the operators that run pods for the applications. regraft may list and watch all of their kinds.
  operatorGroups: [monitoring.coreos.com, postgresql.cnpg.io, kafka.strimzi.io, serving.knative.dev]

# The cluster that the pods run in.
inCluster:
  # Whether the members manage it. An agent always does.
  enabled: true
  # The name of its Cluster object in `.regraft/`.
  name: in-cluster
  server: https://kubernetes.default.svc

# A Secret with a kubeconfig for each other cluster, under the cluster's name. It may be missing. With this or with `regions`,
# the members take over changes to the Secret and to `clusters` without a restart: docs/run/clusters.md.
kubeconfigSecret: ""

# Other clusters. An entry without `kubeconfig` or `agent` uses its key in `kubeconfigSecret`.
clusters: []
#  - name: east
#    kubeconfig: { secretName: east-kubeconfig, key: value }
#  - name: edge
#    agent: true
#    mirror: true              # that cluster needs the definitions: `mirror.enabled` for its agent, or `regraft crds`

# `kubectl get incidents,applications` in the cluster that the pods run in, and Events on its workloads:
# docs/integrate/dashboard.md#kubectl.
# For an agent, also set `mirror: true` in the members' `clusters`.
mirror:
  enabled: false
  # Installs the CustomResourceDefinitions and the role for viewers. Only one release in a cluster can.
  definitions: true
  # With the definitions, from Kubernetes 1.30: refuses people's edits, and names the command to use instead.
  admissionPolicy: true

# `kubectl exec` and `kubectl port-forward` reach the dashboard without any of this.
dashboard:
  # Its address for people, such as https://regraft.example.com. It adds a Service, and links in messages.
  url: ""
  # Empty: regraft's default.
  sessionDuration: ""
  tokens: []
  #  - name: ada
  #    role: operator            # viewer, operator or admin
  #    secretName: ada           # the key `token`
  oidc: {}
  #  issuer: https://login.example.com
  #  clientId: regraft
  #  secretName: regraft-oidc    # the key `clientSecret`
  #  roles: { operator: { groups: [sre] } }
  service:
    type: ClusterIP
    annotations: {}
  # For the host of `url`.
  ingress:
    enabled: false
    className: ""
    annotations: {}
    # With an https `url`: whether the Ingress has a `tls` block. Turn it off for OpenShift's default certificate
    # and for Google-managed ones: docs/integrate/cloud.md#the-dashboard.
    tls: true
    # Empty: the controller's default certificate.
    tlsSecretName: ""
  # The same with the Gateway API. The Gateway holds the certificate.
  httpRoute:
    enabled: false
    parentRefs: []
    #  - { name: public, namespace: gateways, sectionName: https }
    annotations: {}
    # `request: 0s` keeps the Gateway from cutting the stream of live updates. Not every Gateway supports it.
    timeouts: {}

# Only for `role: agent`.
agent:
  # HOST:PORT of the members' Service for agents.
  addresses: []
  # A Secret with tls.crt, tls.key and ca.crt.
  secretName: ""

certificates:
  # self: the members make and renew them. cert-manager: it does. existing: you do.
  mode: self
  # More DNS names and IP addresses by which agents, senders and people reach the members.
  extraHosts: []
  certManager:
    # Empty: the chart creates an authority for this release alone.
    issuerRef: {}
    duration: 2160h
    # Members warn 30 days before a certificate expires, so renew earlier.
    renewBefore: 1080h
  existing:
    # One Secret for each member, with tls.crt, tls.key and ca.crt.
    secretNames: []

# Rights in the cluster that the pods run in.
rbac:
  create: true
  apply:
    # workloads: namespaces, workloads, Services, ConfigMaps and the like; no Secrets, roles, CRDs or webhooks.
    # all: everything, like cluster-admin. none: only `rules`.
    preset: workloads
    # Adds Secrets. regraft can then read those of all namespaces.
    secrets: false
    # Adds your own rules.
    rules: []
    # Limits writes to these namespaces, which must exist. Empty: all namespaces.
    namespaces: []
    # Grants no writes, because every application has a `serviceAccountName`.
    readOnly: false
  # Watches events and nodes. Deletes pods that a repair leaves behind.
  healing: true
  # With `healing`: reads the logs of pods, in `apply.namespaces` if that is set.
  logs: true
  # Cordons nodes and evicts pods in every namespace, for an application with the duty `nodes`.
  nodes: false
  # Deletes a node of Karpenter, or a Machine of Cluster API, once a person has approved that.
  replaceNodes: false
  # Watches HorizontalPodAutoscalers and KEDA's ScaledObjects, and lists ResourceQuotas.
  scaling: true
  metrics:
    # Finds the metrics service, and reads metrics.k8s.io.
    enabled: true
    # Queries the metrics service in these namespaces, which must exist.
    namespaces: []
  # Service accounts that applications may write as: NAMESPACE/NAME. The namespaces must exist.
  impersonate: []

serviceAccount:
  create: true
  # Empty: the name of the StatefulSet or Deployment.
  name: ""
  annotations: {}

persistence:
  size: 8Gi
  # Empty: the default class. "-": no class.
  storageClass: ""

# A member with an empty volume waits for `regraft restore`. Turn it off after the restore.
awaitRestore: false

log:
  format: json
  level: info

# Merged into each member's file: sources, redirects, decryption, metrics, logStores, notifications, alertmanagers, alertTopics,
# teams, receive.tls.
extraConfig: {}
#  notifications:
#    receivers: [{ name: team, slack: { urlFile: /secrets/slack/url } }]
#    routes: [{ receivers: [team] }]
#  alertmanagers:
#    - { name: main, urls: ["http://alertmanager-operated.monitoring:9093"] }
#  decryption:
#    - keyFile: /secrets/sops/age.agekey
# Secrets to mount at /secrets/NAME/KEY.
extraSecrets: []

# Authorities that regraft trusts besides the public ones: docs/start/install.md#private-authorities.
caBundle:
  # A ConfigMap with PEM certificates. Restart the pods after you change it.
  configMapName: ""
  key: ca.crt

# The command line (7201), and the store.
service:
  type: ClusterIP
  annotations: {}
# Records, locks and sessions for your own programs (7401).
store:
  enabled: false
# Listens on 7501 if a repository has `webhook`.
webhook:
  service:
    type: ClusterIP
    annotations: {}
  # Routes /webhook with the Gateway API.
  httpRoute:
    enabled: false
    parentRefs: []
    # Empty: those of the Gateway's listener.
    hostnames: []
    annotations: {}
# Listens on 7601 if a cluster has `agent: true`.
agents:
  # Also listens without such a cluster, so that the first one restarts no pod.
  enabled: false
  service:
    type: ClusterIP
    annotations: {}
# Listens on 4318 if there are senders of metrics. Each member gets a Service, because a sender names every member.
receive:
  senders: []
  #  - cluster: east
  #    secretName: east-metrics   # the key `token`
  #  - { cluster: east, secretName: east-falco, sends: securityEvents }
  service:
    type: ClusterIP
    annotations: {}

networkPolicy:
  enabled: true
  # The members of a release always reach each other. Each other port takes a list of NetworkPolicy peers, or the word `anywhere`.
  from:
    # With `regions`: the addresses from which the other members' connections arrive, for 7101 and 7201.
    members: []
    admin: []
    # `dashboard` and `metrics` each open 7301, which serves both, and with `dashboard.url` also 7302.
    dashboard: []
    metrics: []
    store: []
    webhook: []
    agents: []
    receive: []
  egress:
    # Allows only DNS, the other members and `rules`. Name the API servers, the Git servers and all other services there.
    enabled: false
    rules: []

serviceMonitor:
  enabled: false
  labels: {}
  interval: ""
  scrapeTimeout: ""
  # Keeps regraft's label `cluster` if your relabelings add one too.
  honorLabels: false
  relabelings: []
  metricRelabelings: []

# The alert rules of deploy/monitoring, for the Prometheus operator.
prometheusRule:
  enabled: false
  labels: {}
# The Grafana dashboard of deploy/monitoring, as a ConfigMap for Grafana's sidecar.
grafanaDashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations: {}

podDisruptionBudget:
  enabled: true

clusterDomain: cluster.local
# Listens on IPv6 as well as IPv4.
ipv6: false

resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    # Leaves room for two builds of 768 MiB each.
    memory: 2Gi

# soft: members prefer different nodes, so a cluster of one node works. hard: they require them.
podAntiAffinity: soft
# The same for zones.
zoneSpread: soft
# A `podAntiAffinity` in here replaces the chart's.
affinity: {}
# Replaces `zoneSpread`.
topologySpreadConstraints: []
nodeSelector:
  kubernetes.io/os: linux
tolerations: []
priorityClassName: ""

# Gives the other members time to learn a restarted member's new address before the next one stops.
minReadySeconds: 10
terminationGracePeriodSeconds: 30

# Allows ten minutes to recover a large state.
startupProbe:
  periodSeconds: 1
  timeoutSeconds: 3
  failureThreshold: 600
readinessProbe:
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 3
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6

# These meet the Pod Security Standard `restricted`. On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

nameOverride: ""
fullnameOverride: ""
commonLabels: {}
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# More containers for members or the agent: docs/integrate/cloud.md. One without a `securityContext` gets the one above.
extraContainers: []
extraInitContainers: []
# More objects for the release, such as an Ingress for webhooks. Helm renders them as templates.
extraObjects: []

# Leaves out Helm's labels and the checksum of the configuration, for manifests that people edit.
plainManifests: false
