{{- with (.Values.dashboard).ingress }}
{{- if .enabled -}}
{{- $url := urlParse (lower $.Values.dashboard.url) -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "regraft.metadata" (list $ "-dashboard") | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- /* Only `false` turns it off: reused values of an older chart lack the field. */}}
  {{- if and (eq $url.scheme "https") (ne (toString .tls) "false") }}
  tls:
    - hosts: [{{ quote $url.hostname }}]
      {{- with .tlsSecretName }}
      secretName: {{ quote . }}
      {{- end }}
  {{- end }}
  rules:
    - host: {{ quote $url.hostname }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ include "regraft.fullname" $ }}-dashboard, port: { name: http } }
{{- end }}
{{- end }}
