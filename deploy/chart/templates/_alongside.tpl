{{/* Healing beside Flux and Argo CD: the members' section, its checks and its rights. */}}

{{/* Not empty if regraft applies manifests itself, and so needs to write. */}}
{{- define "regraft.applies" -}}
{{- if or (not (.Values.alongside).enabled) .Values.repositories (.Values.alongside).keepApplyRights }}true{{ end -}}
{{- end -}}

{{/* `alongside` of a member's file, as a JSON map. */}}
{{- define "regraft.alongside" -}}
{{- $given := .Values.alongside | default dict -}}
{{- $section := dict -}}
{{- range $field, $value := pick $given "clusters" "destinations" "rules" "annotations" "allow" -}}
  {{- if $value }}{{ $_ := set $section $field $value }}{{ end -}}
{{- end -}}
{{- /*
Helm removes a key without a value, so `clusters:` with its entries commented out is missing here. That means none, not all. After
`--reuse-values` from a chart without this section, the other defaults are missing too.
*/ -}}
{{- $hasDefaults := and (hasKey $given "destinations") (hasKey $given "annotations") -}}
{{- if and $given.enabled (eq .Values.role "member") $hasDefaults (not (hasKey $given "clusters")) -}}
  {{- $_ := set $section "clusters" list -}}
{{- end -}}
{{- with $given.git }}{{ $_ := set $section "git" (include "regraft.repositories" . | fromJsonArray) }}{{ end -}}
{{- if $given.policies }}{{ $_ := set $section "policyFile" "policies.yaml" }}{{ end -}}
{{- toJson $section -}}
{{- end -}}

{{- define "regraft.checkAlongside" -}}
{{- $given := .Values.alongside | default dict -}}
{{- $section := include "regraft.alongside" . | fromJson -}}
{{- if and $section (not $given.enabled) -}}
  {{- fail "`alongside` has no effect. Set alongside.enabled=true, or remove its other values." -}}
{{- end -}}
{{- if and (eq .Values.role "agent") (omit $section "allow") -}}
  {{- fail "An agent takes only its rights from `alongside`. Set Git, rules, policies and clusters in the release of the members." -}}
{{- end -}}
{{- if include "regraft.limitsPatches" . -}}
  {{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version -}}
    {{- fail "Before Kubernetes 1.30, alongside.allow lets regraft patch every field of the deployers' objects. Remove it, or accept that with alongside.admissionPolicy=false." -}}
  {{- end -}}
  {{- if and (include "regraft.applies" .) (eq .Values.rbac.apply.preset "all") (not .Values.rbac.apply.readOnly) -}}
    {{- fail "rbac.apply.preset=all lets regraft apply the deployers' objects, and the policy of alongside.allow would refuse that. Set alongside.admissionPolicy=false, or choose another preset." -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if `allow` lets regraft patch the deployers' objects. */}}
{{- define "regraft.patchesDeployers" -}}
{{- if without ((.Values.alongside).allow | default list) "deletePod" }}true{{ end -}}
{{- end -}}

{{/* Not empty if the release has the admission policy. */}}
{{- define "regraft.limitsPatches" -}}
{{- if and (include "regraft.patchesDeployers" .) (.Values.alongside).admissionPolicy (include "regraft.managesOwnCluster" .) }}true{{ end -}}
{{- end -}}

{{- define "regraft.rules.alongside" }}
- apiGroups: [""]
  resources: [persistentvolumeclaims, services]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [daemonsets, deployments, statefulsets]
  verbs: [list, watch]
- apiGroups: [batch]
  resources: [cronjobs, jobs]
  verbs: [list, watch]
- apiGroups: [argoproj.io]
  resources: [applications, applicationsets, appprojects, rollouts]
  verbs: [list, watch]
- apiGroups: [kustomize.toolkit.fluxcd.io]
  resources: [kustomizations]
  verbs: [list, watch]
- apiGroups: [helm.toolkit.fluxcd.io]
  resources: [helmreleases]
  verbs: [list, watch]
- apiGroups: [source.toolkit.fluxcd.io]
  resources: [externalartifacts, gitrepositories, helmcharts, helmrepositories, ocirepositories]
  verbs: [list, watch]
- apiGroups: [source.extensions.fluxcd.io]
  resources: [artifactgenerators]
  verbs: [list, watch]
- apiGroups: [fluxcd.controlplane.io]
  resources: [resourcesetinputproviders, resourcesets]
  verbs: [list, watch]
- apiGroups: [kargo.akuity.io]
  resources: [stages]
  verbs: [list, watch]
{{- with .Values.alongside.operatorGroups }}
- apiGroups: {{ toJson . }}
  resources: ["*"]
  verbs: [list, watch]
{{- end }}
{{- end -}}

{{/* The resources that `allow` lets regraft patch, by API group, each with the annotations that it may change. */}}
{{- define "regraft.patchable" }}
{{- if has "refresh" .Values.alongside.allow }}
argoproj.io:
  applications: [argocd.argoproj.io/refresh, argocd.argoproj.io/hydrate]
  applicationsets: [argocd.argoproj.io/application-set-refresh]
helm.toolkit.fluxcd.io:
  helmreleases: [reconcile.fluxcd.io/requestedAt]
source.toolkit.fluxcd.io:
  gitrepositories: [reconcile.fluxcd.io/requestedAt]
  ocirepositories: [reconcile.fluxcd.io/requestedAt]
{{- else }}
argoproj.io:
  applications: []
{{- end }}
{{- end -}}

{{- define "regraft.rules.alongside-patch" }}
{{- range $group, $resources := include "regraft.patchable" . | fromYaml }}
- apiGroups: [{{ $group }}]
  resources: {{ keys $resources | sortAlpha | toJson }}
  verbs: [get, patch]
{{- end }}
{{- end -}}

{{/* CEL: the two maps in a variable differ at most in some keys. Takes (list VARIABLE KEYS). */}}
{{- define "regraft.sameExcept" -}}
{{- $pair := print "variables." (first .) -}}
{{ $pair }}.all(one, one.all(key, key in {{ last . }} || {{ $pair }}.all(other, key in other && other[key] == one[key])))
{{- end -}}
