{{/* Names, labels and addresses. */}}

{{- define "regraft.name" -}}
{{- .Values.nameOverride | default .Chart.Name -}}
{{- end -}}

{{/* At most 52 characters: Kubernetes adds 11 for the label controller-revision-hash. */}}
{{- define "regraft.fullname" -}}
{{- $name := include "regraft.name" . -}}
{{- $usual := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $usual | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "regraft.serviceAccountName" -}}
{{- .Values.serviceAccount.name | default (include "regraft.fullname" .) -}}
{{- end -}}

{{- define "regraft.image" -}}
{{- .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.digest }}@{{ . }}{{ end -}}
{{- end -}}

{{/* These never change in a release: selectors and volumeClaimTemplates are immutable. */}}
{{- define "regraft.selectorLabels" -}}
app.kubernetes.io/name: {{ include "regraft.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: {{ .Values.role }}
{{- end -}}

{{- define "regraft.labels" -}}
{{ include "regraft.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- if not .Values.plainManifests }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Name, namespace and labels of an object. Takes (list ROOT SUFFIX). */}}
{{- define "regraft.metadata" -}}
{{- $root := first . -}}
name: {{ include "regraft.fullname" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "regraft.labels" $root | nindent 2 }}
{{- end -}}

{{/* The address at which the other members reach a member. Takes (list ROOT ORDINAL). */}}
{{- define "regraft.memberHost" -}}
{{- $root := first . -}}
{{- $name := include "regraft.fullname" $root -}}
{{- if ($root.Values.regions).members -}}
{{- (index $root.Values.regions.members (last .)).host -}}
{{- else -}}
{{- printf "%s-%d.%s-members.%s.svc.%s" $name (last .) $name $root.Release.Namespace $root.Values.clusterDomain -}}
{{- end -}}
{{- end -}}

{{/* All names by which somebody reaches a member, as a JSON list. Takes (list ROOT ORDINAL). */}}
{{- define "regraft.hosts" -}}
{{- $root := first . -}}
{{- $name := include "regraft.fullname" $root -}}
{{- $ports := include "regraft.ports" $root | fromJson -}}
{{- $services := list (printf "%s-%d.%s-members" $name (last .) $name) $name -}}
{{- if $ports.agents }}{{ $services = append $services (printf "%s-agents" $name) }}{{ end -}}
{{- if $ports.receive }}{{ $services = append $services (printf "%s-%d-receive" $name (last .)) }}{{ end -}}
{{- $hosts := list -}}
{{- range $services -}}
  {{- $short := printf "%s.%s.svc" . $root.Release.Namespace -}}
  {{- $hosts = concat $hosts (list (printf "%s.%s" $short $root.Values.clusterDomain) $short) -}}
{{- end -}}
{{- concat $hosts (list (include "regraft.memberHost" .)) $root.Values.certificates.extraHosts | uniq | toJson -}}
{{- end -}}

{{/* The Secret with a member's certificate, unless the members make their own. Takes (list ROOT ORDINAL). */}}
{{- define "regraft.tlsSecretName" -}}
{{- $root := first . -}}
{{- if eq $root.Values.certificates.mode "existing" -}}
{{- index $root.Values.certificates.existing.secretNames (last .) -}}
{{- else -}}
{{- printf "%s-%d-tls" (include "regraft.fullname" $root) (last .) -}}
{{- end -}}
{{- end -}}

{{/* The ports that the pods listen on, by name, as a JSON map. */}}
{{- define "regraft.ports" -}}
{{- $ports := dict "http" 7301 -}}
{{- if eq .Values.role "member" -}}
  {{- $_ := set $ports "admin" 7201 -}}
  {{- if gt (int .Values.replicas) 1 }}{{ $_ := set $ports "raft" 7101 }}{{ end -}}
  {{- if (.Values.dashboard).url }}{{ $_ := set $ports "dashboard" 7302 }}{{ end -}}
  {{- if .Values.store.enabled }}{{ $_ := set $ports "store" 7401 }}{{ end -}}
  {{- range .Values.repositories }}{{ if .webhook }}{{ $_ := set $ports "webhook" 7501 }}{{ end }}{{ end -}}
  {{- if .Values.agents.enabled }}{{ $_ := set $ports "agents" 7601 }}{{ end -}}
  {{- range .Values.clusters }}{{ if .agent }}{{ $_ := set $ports "agents" 7601 }}{{ end }}{{ end -}}
  {{- if .Values.receive.senders }}{{ $_ := set $ports "receive" 4318 }}{{ end -}}
{{- end -}}
{{- toJson $ports -}}
{{- end -}}

{{- define "regraft.listenHost" -}}
{{- .Values.ipv6 | ternary "[::]" "0.0.0.0" -}}
{{- end -}}

{{/* Not empty if regraft manages the cluster that it runs in. */}}
{{- define "regraft.managesOwnCluster" -}}
{{- if or (eq .Values.role "agent") .Values.inCluster.enabled }}true{{ end -}}
{{- end -}}

{{/* Not empty if the members make their own certificates. */}}
{{- define "regraft.makesCertificates" -}}
{{- if and (eq .Values.role "member") (eq .Values.certificates.mode "self") }}true{{ end -}}
{{- end -}}
