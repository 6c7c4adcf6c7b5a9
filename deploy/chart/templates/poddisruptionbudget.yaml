{{- if and (eq .Values.role "member") (gt (int .Values.replicas) 1) .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "regraft.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "regraft.selectorLabels" . | nindent 6 }}
{{- end }}
