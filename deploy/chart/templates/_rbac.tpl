{{/*
The role of one feature, and its bindings. Takes a dict: root, feature, rules (a YAML list), and one of
  namespace    a Role in this namespace
  namespaces   a ClusterRole, bound in each of these; if there are none, in the whole cluster
The names include the release's namespace, because they lie outside of it.
*/}}
{{- define "regraft.grant" }}
{{- $name := printf "%s:%s:%s" .root.Release.Namespace (include "regraft.fullname" .root) .feature }}
{{- $kind := empty .namespace | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  {{- with .namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "regraft.labels" .root | nindent 4 }}
rules:
  {{- trim .rules | nindent 2 }}
{{- range $namespace := .namespaces | default (list .namespace) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ empty $namespace | ternary "ClusterRoleBinding" "RoleBinding" }}
metadata:
  name: {{ $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "regraft.labels" $.root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "regraft.serviceAccountName" $.root }}
    namespace: {{ $.root.Release.Namespace | quote }}
{{- end }}
{{- end -}}

{{- define "regraft.rules.certificates" }}
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [{{ include "regraft.fullname" . }}-ca]
  verbs: [get, update]
{{- end -}}

{{/* The UID of kube-system identifies the cluster. CRDs tell regraft when the kinds change. */}}
{{- define "regraft.rules.connect" }}
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system, regraft-system]
  verbs: [get, list]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [list, watch]
{{- end -}}

{{- define "regraft.rules.inventories" }}
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, create, update, delete]
{{- end -}}

{{/* Without these, the health of every workload stays Unknown. */}}
{{- define "regraft.rules.health" }}
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [replicasets]
  verbs: [get, list, watch]
{{- end -}}

{{- define "regraft.rules.healing" }}
- apiGroups: [""]
  resources: [events, nodes]
  verbs: [list, watch]
{{- include "regraft.rules.others" . }}
{{- end -}}

{{/* The objects of other controllers. regraft works without them, but cannot follow their owner chains or tell when to keep its hands off. */}}
{{- define "regraft.rules.others" }}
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
{{- end -}}

{{- define "regraft.rules.logs" }}
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
{{- end -}}

{{- define "regraft.rules.replace-pods" }}
- apiGroups: [""]
  resources: [pods]
  verbs: [delete]
{{- end -}}

{{/* Cordons and drains. A drain evicts pods of every namespace. */}}
{{- define "regraft.rules.nodes" }}
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
{{- end -}}

{{/* Karpenter replaces a deleted node, and Cluster API a deleted Machine. */}}
{{- define "regraft.rules.replace-nodes" }}
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, delete]
- apiGroups: [cluster.x-k8s.io]
  resources: [machines]
  verbs: [get, delete]
{{- end -}}

{{- define "regraft.rules.scaling" }}
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [list, watch]
- apiGroups: [keda.sh]
  resources: [scaledobjects]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
{{- end -}}

{{- define "regraft.rules.metrics" }}
- apiGroups: [""]
  resources: [services]
  verbs: [list]
- apiGroups: [metrics.k8s.io]
  resources: [pods]
  verbs: [list]
{{- end -}}

{{- define "regraft.rules.query-metrics" }}
- apiGroups: [""]
  resources: [services/proxy]
  verbs: [get]
{{- end -}}

{{- define "regraft.rules.mirror" }}
- apiGroups: [mirror.regraft.dev]
  resources: [applications, incidents]
  verbs: [list, watch, create, update, delete]
{{- end -}}

{{/* regraft looks for an Event before it creates it. */}}
{{- define "regraft.rules.mirror-events" }}
- apiGroups: [""]
  resources: [events]
  verbs: [get, create]
{{- end -}}

{{/* The kinds of `preset: workloads`, by API group. None of them grants a right or reveals a Secret through the API. */}}
{{- define "regraft.workloadKinds" }}
"": [configmaps, persistentvolumeclaims, serviceaccounts, services]
apps: [daemonsets, deployments, statefulsets]
autoscaling: [horizontalpodautoscalers]
batch: [cronjobs, jobs]
networking.k8s.io: [ingresses, networkpolicies]
policy: [poddisruptionbudgets]
{{- end -}}

{{/* The rules for the kinds in Git, as a JSON list. Takes `rbac.apply`. */}}
{{- define "regraft.applyRules" -}}
{{- /* `update` is for a dry run that shows the object without the fields that people added. */ -}}
{{- $verbs := list "get" "list" "watch" "create" "patch" "update" "delete" -}}
{{- $rules := list -}}
{{- if eq .preset "all" -}}
  {{- $rules = list (dict "apiGroups" (list "*") "resources" (list "*") "verbs" (list "*")) -}}
{{- else if eq .preset "workloads" -}}
  {{- range $group, $resources := include "regraft.workloadKinds" . | fromYaml -}}
    {{- $rules = append $rules (dict "apiGroups" (list $group) "resources" $resources "verbs" $verbs) -}}
  {{- end -}}
  {{- /* To replace a pod by surge. A patch can change a pod's image, so only a preset that may create workloads has it. */ -}}
  {{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "pods") "verbs" (list "patch")) -}}
  {{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "pods/eviction") "verbs" (list "create")) -}}
  {{- /* Bound in a namespace, this rule would let regraft remove that namespace's Pod Security labels. */ -}}
  {{- if not .namespaces -}}
    {{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "namespaces") "verbs" $verbs) -}}
  {{- end -}}
{{- end -}}
{{- if .secrets }}{{ $rules = append $rules (dict "apiGroups" (list "") "resources" (list "secrets") "verbs" $verbs) }}{{ end -}}
{{- concat $rules .rules | toJson -}}
{{- end -}}

{{/* Only the reading verbs of rules, as a JSON list. Takes the rules. */}}
{{- define "regraft.readRules" -}}
{{- $rules := list -}}
{{- range $rule := . -}}
  {{- $verbs := list -}}
  {{- range list "get" "list" "watch" -}}
    {{- if or (has . $rule.verbs) (has "*" $rule.verbs) }}{{ $verbs = append $verbs . }}{{ end -}}
  {{- end -}}
  {{- if $verbs }}{{ $rules = append $rules (set (omit $rule "verbs") "verbs" $verbs) }}{{ end -}}
{{- end -}}
{{- toJson $rules -}}
{{- end -}}
