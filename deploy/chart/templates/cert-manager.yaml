{{- if and (eq .Values.role "member") (eq .Values.certificates.mode "cert-manager") }}
{{- $name := include "regraft.fullname" . }}
{{- $values := .Values.certificates.certManager }}
{{- $issuer := $values.issuerRef | default (dict "name" (printf "%s-ca" $name) "kind" "Issuer" "group" "cert-manager.io") }}
{{- if not $values.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "regraft.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "regraft.metadata" (list . "-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: regraft authority of {{ .Values.clusterId }}
  secretName: {{ $name }}-ca-tls
  duration: 87600h
  # The key stays, so that older certificates remain valid when cert-manager renews the authority.
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer, group: cert-manager.io }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "regraft.metadata" (list . "-ca") | nindent 2 }}
spec:
  ca:
    secretName: {{ $name }}-ca-tls
{{- end }}

{{- range include "regraft.ordinals" . | fromJsonArray }}
{{- $ordinal := int . }}
{{- $names := list (printf "%d.%s.member.regraft" (add1 $ordinal) $.Values.clusterId) }}
{{- $addresses := list }}
{{- /* Loopback serves `kubectl port-forward`. */}}
{{- range concat (include "regraft.hosts" (list $ $ordinal) | fromJsonArray) (list "localhost" "127.0.0.1" "::1") | uniq }}
  {{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "regraft.metadata" (list $ (printf "-%d" $ordinal)) | nindent 2 }}
spec:
  secretName: {{ include "regraft.tlsSecretName" (list $ $ordinal) }}
  commonName: {{ first $names }}
  dnsNames:
    {{- toYaml $names | nindent 4 }}
  ipAddresses:
    {{- toYaml $addresses | nindent 4 }}
  usages: [digital signature, server auth, client auth]
  duration: {{ $values.duration }}
  renewBefore: {{ $values.renewBefore }}
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
{{- end }}

{{- range .Values.clusters }}
{{- if .agent }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "regraft.metadata" (list $ (printf "-agent-%s" .name)) | nindent 2 }}
spec:
  secretName: {{ $name }}-agent-{{ .name }}-tls
  commonName: regraft agent
  dnsNames: [{{ .name }}.agent.regraft]
  usages: [digital signature, client auth]
  # 825 days, as with `regraft certs agent`: somebody must copy each renewal to the agent's cluster.
  duration: 19800h
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
