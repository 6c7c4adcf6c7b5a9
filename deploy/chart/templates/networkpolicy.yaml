{{- if .Values.networkPolicy.enabled -}}
{{- $policy := .Values.networkPolicy -}}
{{- $ports := include "regraft.ports" . | fromJson -}}
{{- $own := dict "podSelector" (dict "matchLabels" (include "regraft.selectorLabels" . | fromYaml)) -}}
{{- $ingress := list -}}

{{- /* A policy sees the port of the DNS pods, not that of their Service. OpenShift's listen on 5353. */ -}}
{{- $dns := list -}}
{{- range list 53 5353 }}{{ $dns = concat $dns (list (dict "port" . "protocol" "UDP") (dict "port" . "protocol" "TCP")) }}{{ end -}}
{{- $egress := list (dict "ports" $dns) -}}

{{- if $ports.raft -}}
  {{- $between := list (dict "port" $ports.raft "protocol" "TCP") (dict "port" $ports.admin "protocol" "TCP") -}}
  {{- $ingress = append $ingress (dict "from" (list $own) "ports" $between) -}}
  {{- $egress = append $egress (dict "to" (list $own) "ports" $between) -}}
  {{- /* A policy cannot select the other members by their host names. */ -}}
  {{- if (.Values.regions).members }}{{ $egress = append $egress (dict "ports" $between) }}{{ end -}}
{{- end -}}

{{- $portsOf := dict "metrics" (list "http" "dashboard") "dashboard" (list "http" "dashboard") "members" (list "raft" "admin") -}}
{{- range $name, $peers := $policy.from -}}
  {{- $open := list -}}
  {{- range get $portsOf $name | default (list $name) -}}
    {{- with get $ports . }}{{ $open = append $open (dict "port" . "protocol" "TCP") }}{{ end -}}
  {{- end -}}
  {{- if and $open $peers -}}
    {{- $rule := dict "ports" $open -}}
    {{- if kindIs "slice" $peers }}{{ $_ := set $rule "from" $peers }}{{ end -}}
    {{- $ingress = append $ingress $rule -}}
  {{- end -}}
{{- end -}}
# The kubelet's probes, `kubectl exec` and `kubectl port-forward` need no rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "regraft.metadata" (list . "") | nindent 2 }}
spec:
  {{- toYaml $own | nindent 2 }}
  policyTypes: [Ingress{{ if $policy.egress.enabled }}, Egress{{ end }}]
  {{- with $ingress }}
  ingress:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $policy.egress.enabled }}
  egress:
    {{- concat $egress $policy.egress.rules | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
