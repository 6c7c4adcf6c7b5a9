{{/* The files in /etc/regraft. docs/reference/configuration.md describes a member's file. */}}

{{- define "regraft.files" -}}
in-cluster.kubeconfig: |
  apiVersion: v1
  kind: Config
  current-context: in-cluster
  contexts:
    - name: in-cluster
      context: { cluster: in-cluster, user: in-cluster }
  clusters:
    - name: in-cluster
      cluster:
        server: {{ .Values.inCluster.server | quote }}
        certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
  users:
    - name: in-cluster
      user:
        tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
{{- if eq .Values.role "member" }}
{{- with (.Values.alongside).policies }}
policies.yaml: |
  {{- range . }}
  ---
  {{- merge (deepCopy .) (dict "apiVersion" "regraft.dev/v1alpha1") | toYaml | nindent 2 }}
  {{- end }}
{{- end }}
{{- range include "regraft.ordinals" . | fromJsonArray }}
{{ include "regraft.fullname" $ }}-{{ . }}.yaml: |
  {{- include "regraft.memberFile" (list $ (int .)) | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Takes (list ROOT ORDINAL). */}}
{{- define "regraft.memberFile" -}}
{{- $root := first . -}}
{{- $values := $root.Values -}}
{{- $name := include "regraft.fullname" $root -}}
{{- $id := add1 (last .) -}}
{{- $ports := include "regraft.ports" $root | fromJson -}}
{{- $host := include "regraft.listenHost" $root -}}

{{- $listen := dict "socket" "/run/regraft/admin.sock" -}}
{{- range $listener, $port := omit $ports "receive" -}}
  {{- $_ := set $listen $listener (printf "%s:%v" $host $port) -}}
{{- end -}}

{{- /* The data lies below the volume's root, which may hold lost+found. */ -}}
{{- $file := dict
  "member" (dict "id" $id "name" (printf "%s-%d" $name (last .)))
  "cluster" $values.clusterId
  "dataDir" "/var/lib/regraft/data"
  "listen" $listen
  "log" (deepCopy $values.log)
  "repositories" (include "regraft.repositories" $values.repositories | fromJsonArray)
  "clusters" (include "regraft.clusters" $root | fromJsonArray)
-}}

{{- if $ports.raft -}}
  {{- $peers := list -}}
  {{- range until (int $values.replicas) -}}
    {{- $peer := include "regraft.memberHost" (list $root .) -}}
    {{- $raft := printf "%s:%v" $peer $ports.raft -}}
    {{- $peers = append $peers (dict "id" (add1 .) "raft" $raft "admin" (printf "%s:%v" $peer $ports.admin)) -}}
  {{- end -}}
  {{- $_ := set $file "peers" $peers -}}
  {{- $_ := set $file.member "rejoin" true -}}
{{- end -}}

{{- with $values.kubeconfigSecret }}{{ $_ := set $file "kubeconfigDir" (printf "/secrets/%s" .) }}{{ end -}}
{{- if ($values.regions).members -}}
  {{- $_ := set $file "network" "regions" -}}
  {{- $_ := set $file.member "runsIn" $values.inCluster.name -}}
{{- end -}}

{{- $pair := dict -}}
{{- if include "regraft.makesCertificates" $root -}}
  {{- $folder := "/run/regraft/certs" -}}
  {{- $pair = dict "cert" (printf "%s/member-%d.pem" $folder $id) "key" (printf "%s/member-%d-key.pem" $folder $id) -}}
  {{- $_ := set $file "certificates" (dict
    "secret" (printf "%s/%s-ca" $root.Release.Namespace $name)
    "kubeconfig" "in-cluster.kubeconfig"
    "dir" $folder
    "hosts" (include "regraft.hosts" . | fromJsonArray)
  ) -}}
{{- else -}}
  {{- $folder := printf "/secrets/%s" (include "regraft.tlsSecretName" .) -}}
  {{- $pair = dict "cert" (printf "%s/tls.crt" $folder) "key" (printf "%s/tls.key" $folder) -}}
  {{- $_ := set $file "tls" (merge (dict "ca" (printf "%s/ca.crt" $folder)) $pair) -}}
{{- end -}}

{{- if $ports.receive -}}
  {{- $senders := list -}}
  {{- range $values.receive.senders -}}
    {{- $token := printf "/secrets/%s/%s" .secretName (.key | default "token") -}}
    {{- $senders = append $senders (set (pick . "cluster" "sends") "tokenFile" $token) -}}
  {{- end -}}
  {{- $_ := set $file "receive" (dict "listen" (printf "%s:%v" $host $ports.receive) "tls" $pair "senders" $senders) -}}
{{- end -}}

{{- if ($values.alongside).enabled }}{{ $_ := set $file "alongside" (include "regraft.alongside" $root | fromJson) }}{{ end -}}
{{- with include "regraft.dashboard" $root | fromJson }}{{ $_ := set $file "dashboard" . }}{{ end -}}

{{- mustMergeOverwrite $file (deepCopy $values.extraConfig) | toYaml -}}
{{- end -}}

{{/* `repositories` or `alongside.git` of a member's file, as a JSON list. Takes that value. A prefix has no name and no branch. */}}
{{- define "regraft.repositories" -}}
{{- $all := list -}}
{{- range $given := . -}}
  {{- $one := pick $given "name" "url" "pollInterval" "author" "commitMessage" "proposalBranch" "verify" "sign" -}}
  {{- if $given.name }}{{ $_ := set $one "branch" ($given.branch | default "main") }}{{ end -}}
  {{- $credentials := include "regraft.credentials" $given | fromJson -}}
  {{- with $given.caSecretName }}{{ $_ := set $credentials "caFile" (printf "/secrets/%s/ca.crt" .) }}{{ end -}}
  {{- with $credentials }}{{ $_ := set $one "credentials" . }}{{ end -}}
  {{- with $given.forge -}}
    {{- $forge := omit . "secretName" "key" -}}
    {{- if .secretName }}{{ $_ := set $forge "tokenFile" (printf "/secrets/%s/%s" .secretName (.key | default "token")) }}{{ end -}}
    {{- $_ := set $one "forge" $forge -}}
  {{- end -}}
  {{- with $given.webhook -}}
    {{- $_ := set $one "webhook" (dict "secretFile" (printf "/secrets/%s/%s" .secretName (.key | default "token"))) -}}
  {{- end -}}
  {{- $all = append $all $one -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

{{/* The files of a repository's Secret, which has Flux's keys, as a JSON map. Takes the repository. */}}
{{- define "regraft.credentials" -}}
{{- $files := dict -}}
{{- with .credentials -}}
  {{- $folder := printf "/secrets/%s/" .secretName -}}
  {{- $type := .type | default (include "regraft.isSsh" $.url | empty | ternary "password" "ssh") -}}
  {{- if .githubApp -}}
    {{- $files = dict "githubApp" (merge (dict "privateKeyFile" (print $folder "githubAppPrivateKey")) .githubApp) -}}
  {{- else if eq $type "password" -}}
    {{- $files = merge (dict "passwordFile" (print $folder "password")) (pick . "username") -}}
  {{- else if eq $type "token" -}}
    {{- $files = dict "tokenFile" (print $folder "bearerToken") -}}
  {{- else -}}
    {{- $files = dict "sshKeyFile" (print $folder "identity") "knownHostsFile" (print $folder "known_hosts") -}}
    {{- if .passphrase }}{{ $_ := set $files "passphraseFile" (print $folder "password") }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- toJson $files -}}
{{- end -}}

{{/* Not empty for ssh://HOST/PATH and USER@HOST:PATH. Takes the URL. */}}
{{- define "regraft.isSsh" -}}
{{- if or (hasPrefix "ssh://" .) (and (not (contains "://" .)) (regexMatch "^[^/]+:" .)) }}true{{ end -}}
{{- end -}}

{{/* `clusters` of a member's file, as a JSON list. */}}
{{- define "regraft.clusters" -}}
{{- $all := list -}}
{{- if .Values.inCluster.enabled -}}
  {{- $own := dict "name" .Values.inCluster.name "kubeconfig" "in-cluster.kubeconfig" -}}
  {{- /* With `regions`, the other members read these settings from their entry for this cluster. All must agree. */ -}}
  {{- range .Values.clusters }}{{ if eq .name $own.name }}{{ $own = merge $own (pick . "namespace" "mirror") }}{{ end }}{{ end -}}
  {{- if (.Values.mirror).enabled }}{{ $_ := set $own "mirror" true }}{{ end -}}
  {{- $all = append $all $own -}}
{{- end -}}
{{- range include "regraft.otherClusters" . | fromJsonArray -}}
  {{- $one := pick . "name" "context" "namespace" "mirror" -}}
  {{- if .agent }}{{ $_ := set $one "agent" true }}{{ end -}}
  {{- with .kubeconfig }}{{ $_ := set $one "kubeconfig" (printf "/secrets/%s/%s" .secretName (.key | default "value")) }}{{ end -}}
  {{- $all = append $all $one -}}
{{- end -}}
{{- /* Whoever takes over from another member must keep the status resources of its cluster current. */ -}}
{{- range and (.Values.mirror).enabled (.Values.regions).members | default list -}}
  {{- $entry := dict "name" .cluster -}}
  {{- $isListed := false -}}
  {{- range $all }}{{ if eq .name $entry.name }}{{ $entry = . }}{{ $isListed = true }}{{ end }}{{ end -}}
  {{- $_ := set $entry "mirror" true -}}
  {{- if and $.Values.kubeconfigSecret (not $isListed) }}{{ $all = append $all $entry }}{{ end -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

{{/* `dashboard` of a member's file, as a JSON map. */}}
{{- define "regraft.dashboard" -}}
{{- $given := .Values.dashboard | default dict -}}
{{- $section := dict -}}
{{- with $given.url }}{{ $_ := set $section "url" . }}{{ end -}}
{{- with $given.sessionDuration }}{{ $_ := set $section "sessionDuration" . }}{{ end -}}
{{- range $given.tokens -}}
  {{- $token := set (pick . "name" "role") "tokenFile" (printf "/secrets/%s/%s" .secretName (.key | default "token")) -}}
  {{- $_ := set $section "tokens" (append ($section.tokens | default list) $token) -}}
{{- end -}}
{{- with $given.oidc -}}
  {{- $oidc := omit . "secretName" "key" -}}
  {{- if .secretName -}}
    {{- $_ := set $oidc "clientSecretFile" (printf "/secrets/%s/%s" .secretName (.key | default "clientSecret")) -}}
  {{- end -}}
  {{- $_ := set $section "oidc" $oidc -}}
{{- end -}}
{{- toJson $section -}}
{{- end -}}

{{/* The Secrets to mount below /secrets, as a JSON list. */}}
{{- define "regraft.secretNames" -}}
{{- $names := concat (list .Values.agent.secretName .Values.kubeconfigSecret) .Values.extraSecrets -}}
{{- range concat (.Values.repositories | default list) ((.Values.alongside).git | default list) -}}
  {{- $names = concat $names (list (dig "credentials" "secretName" "" .) .caSecretName (dig "webhook" "secretName" "" .)) -}}
  {{- $names = append $names (dig "forge" "secretName" "" .) -}}
{{- end -}}
{{- range include "regraft.otherClusters" . | fromJsonArray }}{{ $names = append $names (dig "kubeconfig" "secretName" "" .) }}{{ end -}}
{{- range .Values.receive.senders }}{{ $names = append $names .secretName }}{{ end -}}
{{- with .Values.dashboard -}}
  {{- range append .tokens .oidc }}{{ $names = append $names .secretName }}{{ end -}}
{{- end -}}
{{- if and (eq .Values.role "member") (not (include "regraft.makesCertificates" .)) -}}
  {{- /* All pods share one template, and a subPath would miss renewals. So each pod mounts every member's Secret. */ -}}
  {{- range until (int .Values.replicas) }}{{ $names = append $names (include "regraft.tlsSecretName" (list $ .)) }}{{ end -}}
{{- end -}}
{{- compact $names | uniq | sortAlpha | toJson -}}
{{- end -}}

{{/* Those of them that may be missing, as a JSON list: that of the kubeconfigs, and those of members in other clusters. */}}
{{- define "regraft.optionalSecretNames" -}}
{{- $names := list .Values.kubeconfigSecret -}}
{{- if and (.Values.regions).members (not (include "regraft.makesCertificates" .)) -}}
  {{- /* The pod's own is among them, so that the pods stay as they are when a member moves. */ -}}
  {{- range until (int .Values.replicas) }}{{ $names = append $names (include "regraft.tlsSecretName" (list $ .)) }}{{ end -}}
{{- end -}}
{{- compact $names | toJson -}}
{{- end -}}
