{{- /* With `regions`, the user creates this Secret in each cluster: the first member of each would make its own CA. */ -}}
{{- if and (include "regraft.makesCertificates" .) (not (.Values.regions).members) -}}
# The first member writes ca.pem and ca-key.pem into this Secret. It has no `data` here, so an upgrade leaves both alone.
apiVersion: v1
kind: Secret
metadata:
  {{- include "regraft.metadata" (list . "-ca") | nindent 2 }}
  {{- if not .Values.plainManifests }}
  annotations:
    # The certificates of agents and people depend on it, so it stays like the volumes.
    helm.sh/resource-policy: keep
  {{- end }}
type: Opaque
{{- end }}
