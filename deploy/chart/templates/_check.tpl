{{/*
Refuses values that cannot work together. values.schema.json checks each value alone.

`helm upgrade --reuse-values` takes no defaults from a newer chart. So all templates read a newer section as `(.Values.NAME).FIELD`,
which is empty if the section is missing.
*/}}
{{- define "regraft.check" -}}
{{- if eq .Values.role "agent" -}}
  {{- include "regraft.checkAgent" . -}}
{{- else -}}
  {{- if or .Values.agent.addresses .Values.agent.secretName -}}
    {{- fail "`agent` is set, but `role` is member. Set role=agent to install an agent, or remove `agent`." -}}
  {{- end -}}
  {{- include "regraft.checkRegions" . -}}
  {{- include "regraft.checkRepositories" . -}}
  {{- include "regraft.checkClusters" . -}}
  {{- include "regraft.checkCertificates" . -}}
  {{- include "regraft.checkDashboard" . -}}
  {{- include "regraft.checkRoutes" . -}}
  {{- include "regraft.checkListeners" . -}}
  {{- include "regraft.checkSecrets" . -}}
{{- end -}}
{{- include "regraft.checkAlongside" . -}}
{{- include "regraft.checkPod" . -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" (include "regraft.fullname" .)) -}}
  {{- fail "The release's name cannot name a Service. Set fullnameOverride to a name that starts with a letter and has no dot." -}}
{{- end -}}
{{- if not (or .Values.serviceAccount.create .Values.serviceAccount.name) -}}
  {{- fail "serviceAccount.create is false. Name your own account in serviceAccount.name." -}}
{{- end -}}
{{- if and .Values.rbac.apply.readOnly .Values.rbac.apply.namespaces -}}
  {{- fail "rbac.apply.readOnly grants no writes, but rbac.apply.namespaces asks for some. Remove one of them." -}}
{{- end -}}
{{- if and .Values.networkPolicy.enabled .Values.networkPolicy.egress.enabled (not .Values.networkPolicy.egress.rules) -}}
  {{- fail "networkPolicy.egress would block every API server and Git server. Allow them in networkPolicy.egress.rules." -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkAgent" -}}
{{- if not .Values.agent.addresses -}}
  {{- fail "An agent must know the members. Set agent.addresses to HOST:PORT of their Service for agents." -}}
{{- end -}}
{{- if not .Values.agent.secretName -}}
  {{- fail "An agent needs a certificate. Set agent.secretName to a Secret with tls.crt, tls.key and ca.crt." -}}
{{- end -}}
{{- range $value, $given := dict
  "repositories" .Values.repositories "clusters" .Values.clusters "extraConfig" .Values.extraConfig
  "awaitRestore" .Values.awaitRestore "store.enabled" .Values.store.enabled "receive.senders" .Values.receive.senders
  "regions.members" (.Values.regions).members "kubeconfigSecret" .Values.kubeconfigSecret "agents.enabled" .Values.agents.enabled
  "serviceMonitor.enabled" .Values.serviceMonitor.enabled
  "prometheusRule.enabled" (.Values.prometheusRule).enabled "grafanaDashboard.enabled" (.Values.grafanaDashboard).enabled
  "dashboard" (or (include "regraft.dashboard" . | fromJson) ((.Values.dashboard).ingress).enabled)
  "dashboard.httpRoute" ((.Values.dashboard).httpRoute).enabled "webhook.httpRoute" ((.Values.webhook).httpRoute).enabled
-}}
  {{- if $given }}{{ fail (printf "An agent has no use for %s. Set it in the release of the members." $value) }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkRepositories" -}}
{{- $names := list -}}
{{- range .Values.repositories -}}
  {{- if has .name $names }}{{ fail (printf "Two repositories have the name %s. Rename one." .name) }}{{ end -}}
  {{- $names = append $names .name -}}
  {{- include "regraft.checkRepository" . -}}
{{- end -}}
{{- range $index, $prefix := (.Values.alongside).git -}}
  {{- include "regraft.checkRepository" (merge (dict "name" (printf "alongside.git[%d]" $index)) $prefix) -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkRepository" -}}
{{- if regexMatch "^https?://[^/]*@|^[a-z]+://[^/]*:[^/]*@" .url -}}
  {{- fail (printf "The URL of repository %s holds credentials. Put them into a Secret, and set credentials.secretName." .name) -}}
{{- end -}}
{{- $hasKey := hasKey (include "regraft.credentials" . | fromJson) "sshKeyFile" -}}
{{- if and .forge (not (.forge).secretName) (or $hasKey (not .credentials)) -}}
  {{- fail (printf "The forge of repository %s needs a token. Set forge.secretName to a Secret with the key `token`." .name) -}}
{{- end -}}
{{- $isSsh := include "regraft.isSsh" .url -}}
{{- if and $isSsh (not $hasKey) -}}
  {{- fail (printf "Repository %s has an SSH URL. Give it credentials of type ssh: a Secret with identity and known_hosts." .name) -}}
{{- else if and $hasKey (not $isSsh) -}}
  {{- fail (printf "Repository %s has credentials of type ssh, but no SSH URL. Change one of them." .name) -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkClusters" -}}
{{- if and (.Values.mirror).enabled (not .Values.inCluster.enabled) -}}
  {{- fail "mirror.enabled is for the cluster that the pods run in, but inCluster.enabled is false. Set `mirror: true` in `clusters` instead." -}}
{{- end -}}
{{- $names := .Values.inCluster.enabled | ternary (list .Values.inCluster.name) list -}}
{{- range include "regraft.otherClusters" . | fromJsonArray -}}
  {{- if has .name $names -}}
    {{- fail (printf "Two clusters have the name %s. Rename one; inCluster.name counts too." .name) -}}
  {{- end -}}
  {{- $names = append $names .name -}}
  {{- if or (and .agent .kubeconfig) (not (or .agent .kubeconfig $.Values.kubeconfigSecret)) -}}
    {{- fail (printf "Cluster %s needs either kubeconfig.secretName or `agent: true`. Set exactly one." .name) -}}
  {{- end -}}
  {{- if and .agent .context -}}
    {{- fail (printf "Cluster %s has an agent, and so no kubeconfig. Remove its context." .name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkCertificates" -}}
{{- $given := .Values.certificates -}}
{{- if and (eq $given.mode "existing") (ne (len $given.existing.secretNames) (int .Values.replicas)) -}}
  {{- fail (printf "Each member needs its own certificate. Name %d in certificates.existing.secretNames." (int .Values.replicas)) -}}
{{- end -}}
{{- if and $given.existing.secretNames (ne $given.mode "existing") -}}
  {{- fail "certificates.existing.secretNames has no effect. Set certificates.mode=existing, or remove it." -}}
{{- end -}}
{{- if and $given.certManager.issuerRef (ne $given.mode "cert-manager") -}}
  {{- fail "certificates.certManager.issuerRef has no effect. Set certificates.mode=cert-manager, or remove it." -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkDashboard" -}}
{{- $given := .Values.dashboard | default dict -}}
{{- if and (eq (toString ($given.ingress).tls) "false") $given.ingress.tlsSecretName -}}
  {{- fail "dashboard.ingress.tlsSecretName has no effect. Set dashboard.ingress.tls=true, or remove it." -}}
{{- end -}}
{{- if and (or ($given.ingress).enabled ($given.httpRoute).enabled $given.oidc) (not $given.url) -}}
  {{- fail "An Ingress, an HTTPRoute and OIDC need the dashboard's address. Set dashboard.url, such as https://regraft.example.com." -}}
{{- end -}}
{{- if and $given.oidc (not (and $given.oidc.issuer $given.oidc.clientId $given.oidc.roles)) -}}
  {{- fail "dashboard.oidc is incomplete. Set its issuer, clientId and roles." -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkRoutes" -}}
{{- if and ((.Values.webhook).httpRoute).enabled (not (include "regraft.ports" . | fromJson).webhook) -}}
  {{- fail "webhook.httpRoute has no listener to route to. Give a repository a `webhook`, or turn the route off." -}}
{{- end -}}
{{- range $name, $route := dict "dashboard" (.Values.dashboard).httpRoute "webhook" (.Values.webhook).httpRoute -}}
  {{- if and ($route).enabled (not $route.parentRefs) -}}
    {{- fail (printf "An HTTPRoute needs a Gateway. Name one in %s.httpRoute.parentRefs." $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkPod" -}}
{{- $names := list "regraft" -}}
{{- range concat (.Values.extraInitContainers | default list) (.Values.extraContainers | default list) -}}
  {{- if has .name $names }}{{ fail (printf "Two containers have the name %s. Rename one; the chart's own is regraft." .name) }}{{ end -}}
  {{- $names = append $names .name -}}
{{- end -}}
{{- if (.Values.caBundle).configMapName -}}
  {{- range .Values.extraEnv -}}
    {{- if has .name (list "SSL_CERT_FILE" "SSL_CERT_DIR") -}}
      {{- fail (printf "caBundle sets %s. Remove it from extraEnv, or remove caBundle." .name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Sections that the chart passes through name files. A pod without one of them would not start. */}}
{{- define "regraft.checkSecrets" -}}
{{- $mounted := include "regraft.secretNames" . | fromJsonArray -}}
{{- $hasAll := false -}}
{{- range .Values.extraVolumeMounts -}}
  {{- $hasAll = or $hasAll (eq (clean .mountPath) "/secrets") -}}
  {{- $mounted = append $mounted (trimPrefix "/secrets/" .mountPath | splitList "/" | first) -}}
{{- end -}}
{{- range regexFindAll "\"/secrets/[^/\"]+/" (list .Values.extraConfig .Values.repositories (.Values.alongside).git .Values.dashboard | toJson) -1 -}}
  {{- if not (or $hasAll (has (base .) $mounted)) -}}
    {{- fail (printf "The values name a file in /secrets/%s, but the pods do not mount that Secret. Add %s to extraSecrets." (base .) (base .)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "regraft.checkListeners" -}}
{{- $ports := include "regraft.ports" . | fromJson -}}
{{- if and .Values.extraConfig.receive (not $ports.receive) -}}
  {{- fail "extraConfig.receive has no effect without a sender. Add one to receive.senders." -}}
{{- end -}}
{{- if .Values.networkPolicy.enabled -}}
  {{- $used := set (pick $ports "store" "webhook" "agents" "receive") "metrics" .Values.serviceMonitor.enabled -}}
  {{- $_ := set $used "dashboard" (.Values.dashboard).url -}}
  {{- range $name, $isUsed := $used -}}
    {{- if and $isUsed (not (get $.Values.networkPolicy.from $name)) -}}
      {{- fail (printf "The NetworkPolicy would block the port for %s. Set networkPolicy.from.%s to a list of peers, or to `anywhere`." $name $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses values that do not fit the data on the volumes. It reads the annotations of the claims, not `spec.replicas`: people may
scale to 0, and claims outlive a release.
*/}}
{{- define "regraft.checkLive" -}}
{{- $name := include "regraft.fullname" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $claims := dig "spec" "volumeClaimTemplates" list $set -}}
{{- $claims = append $claims (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s" (include "regraft.firstPod" .))) -}}
{{- range $claims -}}
  {{- $marks := dig "metadata" "annotations" dict . -}}
  {{- range list (list "replicas" "regraft.dev/replicas") (list "clusterId" "regraft.dev/cluster-id") -}}
    {{- $was := get $marks (last .) -}}
    {{- if and $was (ne $was (get $.Values (first .) | toString)) -}}
      {{- fail (printf "The volumes of %s were made with %s=%s, and that cannot change. Keep it. Or take a backup, uninstall, delete the claims, install with awaitRestore=true and restore: see docs/start/install.md#backup-and-restore." $name (first .) $was) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
