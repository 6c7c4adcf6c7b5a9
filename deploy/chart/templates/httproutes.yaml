{{- $ports := include "regraft.ports" . | fromJson }}
{{- $routes := list }}
{{- if ((.Values.dashboard).httpRoute).enabled }}
  {{- $own := dict "suffix" "-dashboard" "path" "/" "port" $ports.http "hostnames" (list (urlParse (lower .Values.dashboard.url)).hostname) }}
  {{- $routes = append $routes (merge $own .Values.dashboard.httpRoute) }}
{{- end }}
{{- if ((.Values.webhook).httpRoute).enabled }}
  {{- $routes = append $routes (merge (dict "suffix" "-webhook" "path" "/webhook" "port" $ports.webhook) (.Values.webhook).httpRoute) }}
{{- end }}
{{- range $routes }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  {{- include "regraft.metadata" (list $ .suffix) | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs:
    {{- toYaml .parentRefs | nindent 4 }}
  {{- with .hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - matches:
        - path: { type: PathPrefix, value: {{ .path }} }
      backendRefs:
        - { name: {{ include "regraft.fullname" $ }}{{ .suffix }}, port: {{ .port }} }
      {{- with .timeouts }}
      timeouts:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
