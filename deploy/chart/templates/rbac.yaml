{{- $rbac := .Values.rbac }}
{{- if and $rbac.create (include "regraft.makesCertificates" .) }}
  {{- $rules := include "regraft.rules.certificates" . }}
  {{- include "regraft.grant" (dict "root" . "feature" "certificates" "rules" $rules "namespace" .Release.Namespace) }}
{{- end }}

{{- if and $rbac.create (include "regraft.managesOwnCluster" .) }}
  {{- /* Each feature with fixed rules, and where they hold. */}}
  {{- $features := dict "connect" (dict) "health" (dict) }}
  {{- $applies := include "regraft.applies" . }}
  {{- if $applies }}{{ $_ := set $features "inventories" (dict "namespace" "regraft-system") }}{{ end }}
  {{- if (.Values.alongside).enabled }}{{ $_ := set $features "alongside" (dict) }}{{ end }}
  {{- if include "regraft.patchesDeployers" . }}{{ $_ := set $features "alongside-patch" (dict) }}{{ end }}
  {{- if $rbac.healing }}{{ $_ := set $features "healing" (dict) }}{{ end }}
  {{- if or (and $applies $rbac.healing (not $rbac.apply.readOnly)) (has "deletePod" ((.Values.alongside).allow | default list)) }}
    {{- $_ := set $features "replace-pods" (dict "namespaces" $rbac.apply.namespaces) }}
  {{- end }}
  {{- if and $rbac.healing $rbac.logs }}
    {{- $_ := set $features "logs" (dict "namespaces" $rbac.apply.namespaces) }}
  {{- end }}
  {{- if $rbac.nodes }}{{ $_ := set $features "nodes" (dict) }}{{ end }}
  {{- if $rbac.replaceNodes }}{{ $_ := set $features "replace-nodes" (dict) }}{{ end }}
  {{- if $rbac.scaling }}{{ $_ := set $features "scaling" (dict) }}{{ end }}
  {{- if $rbac.metrics.enabled }}{{ $_ := set $features "metrics" (dict) }}{{ end }}
  {{- with $rbac.metrics.namespaces }}{{ $_ := set $features "query-metrics" (dict "namespaces" .) }}{{ end }}
  {{- if (.Values.mirror).enabled }}
    {{- $_ := set $features "mirror" (dict) }}
    {{- $_ := set $features "mirror-events" (dict "namespaces" $rbac.apply.namespaces) }}
  {{- end }}
  {{- range $feature, $place := $features }}
    {{- $grant := dict "feature" $feature "rules" (include (print "regraft.rules." $feature) $) }}
    {{- include "regraft.grant" (set (merge $grant $place) "root" $) }}
  {{- end }}

  {{- with and $applies (include "regraft.applyRules" $rbac.apply | fromJsonArray) }}
    {{- if not $rbac.apply.readOnly }}
      {{- include "regraft.grant" (dict "root" $ "feature" "apply" "rules" (toYaml .) "namespaces" $rbac.apply.namespaces) }}
    {{- end }}
    {{- /* regraft watches a kind in all namespaces, wherever it writes. */}}
    {{- if or $rbac.apply.readOnly $rbac.apply.namespaces }}
      {{- with include "regraft.readRules" . | fromJsonArray }}
        {{- include "regraft.grant" (dict "root" $ "feature" "read" "rules" (toYaml .)) }}
      {{- end }}
    {{- end }}
  {{- end }}

  {{- $accounts := dict }}
  {{- range $rbac.impersonate }}
    {{- $_ := set $accounts (dir .) (append (get $accounts (dir .) | default list) (base .)) }}
  {{- end }}
  {{- range $namespace, $names := $accounts }}
    {{- $rule := dict "apiGroups" (list "") "resources" (list "serviceaccounts") "resourceNames" $names "verbs" (list "impersonate") }}
    {{- include "regraft.grant" (dict "root" $ "feature" "impersonate" "rules" (toYaml (list $rule)) "namespace" $namespace) }}
  {{- end }}
{{- end }}
