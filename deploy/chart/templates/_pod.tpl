{{/* The parts that the pods of members and agents share. */}}

{{- define "regraft.podMetadata" -}}
labels:
  {{- /* Without the chart's version: a new chart restarts pods only if it changes them. */}}
  {{- merge (include "regraft.selectorLabels" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 2 }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if not .Values.plainManifests }}
  {{- $_ := set $annotations "checksum/config" (include "regraft.checksum" .) }}
{{- end }}
{{- if or .Values.extraContainers .Values.extraInitContainers }}
  {{- $_ := merge $annotations (dict "kubectl.kubernetes.io/default-container" "regraft") }}
{{- end }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "regraft.podSpec" -}}
serviceAccountName: {{ include "regraft.serviceAccountName" . }}
automountServiceAccountToken: {{ or (include "regraft.managesOwnCluster" .) (include "regraft.makesCertificates" .) "false" }}
enableServiceLinks: false
terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
{{- with include "regraft.nodeSelector" . | fromJson }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $field := list "imagePullSecrets" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.extraInitContainers }}
initContainers:
  {{- include "regraft.extraContainers" (list $ .) | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Adds the image's architecture, unless the values already require one. A JSON map. */}}
{{- define "regraft.nodeSelector" -}}
{{- $selector := deepCopy (.Values.nodeSelector | default dict) -}}
{{- $required := (.Values.affinity.nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution | toJson -}}
{{- if and .Values.image.architecture (not (contains "kubernetes.io/arch\"" (print (toJson $selector) $required))) -}}
  {{- $_ := set $selector "kubernetes.io/arch" .Values.image.architecture -}}
{{- end -}}
{{- toJson $selector -}}
{{- end -}}

{{/* A container without a security context gets regraft's, so that the pod stays `restricted`. Takes (list ROOT CONTAINERS). */}}
{{- define "regraft.extraContainers" -}}
{{- $context := (first .).Values.securityContext -}}
{{- $all := deepCopy (last .) -}}
{{- range $all -}}
  {{- if and $context (not (hasKey . "securityContext")) }}{{ $_ := set . "securityContext" $context }}{{ end -}}
{{- end -}}
{{- toYaml $all -}}
{{- end -}}

{{/*
The variables that members and agents share.

SSL_CERT_FILE takes one file, so it names the added authorities. The public ones stay through SSL_CERT_DIR: the image holds
each there as SUBJECT_HASH.N, the only name that OpenSSL, and so Git, opens in a folder.
*/}}
{{- define "regraft.env" -}}
{{- $env := list -}}
{{- if (.Values.caBundle).configMapName -}}
  {{- $env = append $env (dict "name" "SSL_CERT_FILE" "value" "/etc/ssl/added/ca.crt") -}}
  {{- $env = append $env (dict "name" "SSL_CERT_DIR" "value" "/etc/ssl/certs") -}}
{{- end -}}
{{- with concat $env (.Values.extraEnv | default list) }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{- define "regraft.container" -}}
name: regraft
image: {{ include "regraft.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
ports:
  {{- range $name, $port := include "regraft.ports" . | fromJson }}
  - { name: {{ $name }}, containerPort: {{ $port }}, protocol: TCP }
  {{- end }}
{{- range $probe, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
{{- with get $.Values $probe }}
{{ $probe }}:
  httpGet: { path: {{ $path }}, port: http }
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- range $field := list "resources" "securityContext" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{- define "regraft.volumeMounts" -}}
- { name: config, mountPath: /etc/regraft, readOnly: true }
{{- range $index, $name := include "regraft.secretNames" . | fromJsonArray }}
- { name: secret-{{ $index }}, mountPath: /secrets/{{ $name }}, readOnly: true }
{{- end }}
{{- if (.Values.caBundle).configMapName }}
- { name: ca-bundle, mountPath: /etc/ssl/added, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "regraft.volumes" -}}
{{- $optional := include "regraft.optionalSecretNames" . | fromJsonArray -}}
- name: config
  configMap: { name: {{ include "regraft.fullname" . }} }
{{- range $index, $name := include "regraft.secretNames" . | fromJsonArray }}
- name: secret-{{ $index }}
  {{- /* 288 is 0440: the pod reads the files through its fsGroup. */}}
  secret: { secretName: {{ $name | quote }}, defaultMode: 288{{ if has $name $optional }}, optional: true{{ end }} }
{{- end }}
{{- with (.Values.caBundle).configMapName }}
- name: ca-bundle
  configMap:
    name: {{ quote . }}
    items:
      - { key: {{ quote $.Values.caBundle.key }}, path: ca.crt }
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Keeps three members on different nodes and in different zones. */}}
{{- define "regraft.placement" -}}
{{- $selector := dict "matchLabels" (include "regraft.selectorLabels" . | fromYaml) -}}
{{- $affinity := deepCopy .Values.affinity -}}
{{- $spread := .Values.topologySpreadConstraints -}}
{{- if and (eq .Values.role "member") (gt (int .Values.replicas) 1) -}}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
  {{- $apart := get (dict
    "soft" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)))
    "hard" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term))
  ) .Values.podAntiAffinity -}}
  {{- if and $apart (not $affinity.podAntiAffinity) }}{{ $_ := set $affinity "podAntiAffinity" $apart }}{{ end -}}
  {{- $otherwise := get (dict "soft" "ScheduleAnyway" "hard" "DoNotSchedule") .Values.zoneSpread -}}
  {{- if and $otherwise (not $spread) -}}
    {{- $spread = list (dict
      "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" $otherwise "labelSelector" $selector
    ) -}}
  {{- end -}}
{{- end -}}
{{- $fields := dict -}}
{{- with $affinity }}{{ $_ := set $fields "affinity" . }}{{ end -}}
{{- with $spread }}{{ $_ := set $fields "topologySpreadConstraints" . }}{{ end -}}
{{- with $fields }}{{ toYaml . }}{{ end -}}
{{- end -}}
