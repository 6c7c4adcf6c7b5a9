{{/*
One installation in several clusters. Each cluster has a release, which runs the members that `regions.members` places there.

A member's pod has the same ordinal in whichever cluster it runs: its slot minus one.
*/}}

{{/* The ordinals of this release's pods, as a JSON list of strings. */}}
{{- define "regraft.ordinals" -}}
{{- $members := (.Values.regions).members -}}
{{- $ordinals := list -}}
{{- range until (int .Values.replicas) -}}
  {{- if or (not $members) (eq (index $members .).cluster $.Values.inCluster.name) -}}
    {{- $ordinals = append $ordinals (toString .) -}}
  {{- end -}}
{{- end -}}
{{- toJson $ordinals -}}
{{- end -}}

{{/* The name of this release's first pod. */}}
{{- define "regraft.firstPod" -}}
{{- include "regraft.fullname" . }}-{{ include "regraft.ordinals" . | fromJsonArray | first }}
{{- end -}}

{{/* `clusters`, as a JSON list. All releases share the values, so they may list this cluster, for which the service account is used. */}}
{{- define "regraft.otherClusters" -}}
{{- $own := and (.Values.regions).members .Values.inCluster.enabled .Values.inCluster.name | default "" -}}
{{- $others := list -}}
{{- range .Values.clusters }}{{ if ne .name $own }}{{ $others = append $others . }}{{ end }}{{ end -}}
{{- toJson $others -}}
{{- end -}}

{{/*
The checksum that restarts the pods when their files change.

With `kubeconfigSecret` or `regions`, it leaves out what the members reload: the clusters, and the places of the members. A restart
while a member moves would cost the majority.
*/}}
{{- define "regraft.checksum" -}}
{{- $values := deepCopy .Values -}}
{{- if or $values.kubeconfigSecret ($values.regions).members }}{{ $_ := set $values "clusters" list }}{{ end -}}
{{- if ($values.regions).members -}}
  {{- $anywhere := dict "cluster" $values.inCluster.name "host" "any" -}}
  {{- $_ := set $values.regions "members" (list $anywhere $anywhere $anywhere) -}}
{{- end -}}
{{- include "regraft.files" (dict "Values" $values "Release" .Release "Chart" .Chart) | sha256sum -}}
{{- end -}}

{{- define "regraft.checkRegions" -}}
{{- with (.Values.regions).members -}}
  {{- if or (ne (len .) 3) (ne (int $.Values.replicas) 3) -}}
    {{- fail "regions.members must list three members, and replicas must be 3." -}}
  {{- end -}}
  {{- $clusters := list -}}
  {{- $hosts := list -}}
  {{- range . }}{{ $clusters = append $clusters .cluster }}{{ $hosts = append $hosts .host }}{{ end -}}
  {{- if ne (len (uniq $hosts)) 3 -}}
    {{- fail "Two entries of regions.members have the same host. Give each member its own address." -}}
  {{- end -}}
  {{- $ordinals := include "regraft.ordinals" $ | fromJsonArray -}}
  {{- if not $ordinals -}}
    {{- fail (printf "regions.members places no member in %s. Set inCluster.name to one of: %s. If the last member has moved away, uninstall this release." $.Values.inCluster.name (uniq $clusters | join ", ")) -}}
  {{- end -}}
  {{- if and (eq (first $clusters) (last $clusters)) (ne (first $clusters) (index $clusters 1)) -}}
    {{- fail "The members of one cluster must be next to each other in regions.members. Move the first or the last member first." -}}
  {{- end -}}
  {{- if and (ne (first $ordinals) "0") (semverCompare "<1.27.0-0" $.Capabilities.KubeVersion.Version) -}}
    {{- fail "A cluster without the first of regions.members needs Kubernetes 1.27 or later. Upgrade it, or list its member first." -}}
  {{- end -}}
  {{- $certificates := $.Values.certificates -}}
  {{- if and (eq $certificates.mode "cert-manager") (not $certificates.certManager.issuerRef) (lt (len $ordinals) 3) -}}
    {{- fail "Each release would create its own CA. Set certificates.certManager.issuerRef to an issuer with the same CA in all clusters." -}}
  {{- end -}}
  {{- if and $.Values.networkPolicy.enabled (not $.Values.networkPolicy.from.members) -}}
    {{- fail "The NetworkPolicy would block the other members. Set networkPolicy.from.members to a list of peers, or to `anywhere`." -}}
  {{- end -}}
{{- end -}}
{{- end -}}
