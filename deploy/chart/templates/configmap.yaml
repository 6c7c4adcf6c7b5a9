{{- include "regraft.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "regraft.metadata" (list . "") | nindent 2 }}
data:
  {{- include "regraft.files" . | nindent 2 }}
