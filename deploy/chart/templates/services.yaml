{{- if eq .Values.role "member" }}
{{- $ports := include "regraft.ports" . | fromJson }}

{{- /* Members must find each other before they are ready. */}}
{{- include "regraft.service" (dict
  "root" . "suffix" "-members" "values" (dict) "ports" (list "raft" "admin" "http" "store" "agents" "receive")
  "labels" (dict "regraft.dev/service" "members")
  "spec" (dict "clusterIP" "None" "publishNotReadyAddresses" true)
) }}

{{- include "regraft.service" (dict "root" . "suffix" "" "values" .Values.service "ports" (list "admin" "store")) }}

{{- /* Members in other clusters must reach each member at its own address, also before it is ready. */}}
{{- with $members := (.Values.regions).members }}
{{- range include "regraft.ordinals" $ | fromJsonArray }}
{{- $own := (index $members (int .)).service | default dict }}
{{- include "regraft.service" (dict
  "root" $ "suffix" (printf "-%s-member" .) "ports" (list "raft" "admin" "agents")
  "values" (mustMergeOverwrite (deepCopy ($.Values.regions.service | default (dict "type" "LoadBalancer"))) $own)
  "selector" (dict "statefulset.kubernetes.io/pod-name" (printf "%s-%s" (include "regraft.fullname" $) .))
  "spec" (dict "publishNotReadyAddresses" true)
) }}
{{- end }}
{{- end }}

{{- /* No member is ready without a majority, but each still shows its last state. */}}
{{- if $ports.dashboard }}
{{- include "regraft.service" (dict
  "root" . "suffix" "-dashboard" "values" .Values.dashboard.service "ports" (list "http") "targetPort" "dashboard"
  "spec" (dict "publishNotReadyAddresses" true)
) }}
{{- end }}

{{- if $ports.webhook }}
{{- include "regraft.service" (dict "root" . "suffix" "-webhook" "values" .Values.webhook.service "ports" (list "webhook")) }}
{{- end }}

{{- /* A member waits for the first word of each cluster before it is ready, so agents must reach it earlier. */}}
{{- if $ports.agents }}
{{- include "regraft.service" (dict
  "root" . "suffix" "-agents" "values" .Values.agents.service "ports" (list "agents")
  "spec" (dict "publishNotReadyAddresses" true)
) }}
{{- end }}

{{- if $ports.receive }}
{{- range include "regraft.ordinals" . | fromJsonArray }}
{{- include "regraft.service" (dict
  "root" $ "suffix" (printf "-%s-receive" .) "values" $.Values.receive.service "ports" (list "receive")
  "selector" (dict "statefulset.kubernetes.io/pod-name" (printf "%s-%s" (include "regraft.fullname" $) .))
) }}
{{- end }}
{{- end }}
{{- end }}
