{{- if eq .Values.role "member" -}}
{{- include "regraft.check" . -}}
{{- include "regraft.checkLive" . -}}
{{- $name := include "regraft.fullname" . -}}
{{- $ordinals := include "regraft.ordinals" . | fromJsonArray -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "regraft.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ len $ordinals }}
  {{- with first $ordinals | int }}
  ordinals: { start: {{ . }} }
  {{- end }}
  serviceName: {{ $name }}-members
  # No member is ready without a majority, so all must start together.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "regraft.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      {{- include "regraft.podMetadata" . | nindent 6 }}
    spec:
      {{- include "regraft.podSpec" . | nindent 6 }}
      {{- with include "regraft.placement" . }}{{ nindent 6 . }}{{ end }}
      containers:
        - {{ include "regraft.container" . | indent 10 | trim }}
          args:
            - serve
            - --config=/etc/regraft/$(POD_NAME).yaml
            {{- if .Values.awaitRestore }}
            - --await-restore
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { apiVersion: v1, fieldPath: metadata.name }
            - name: REGRAFT_ADDRESS
              value: unix:/run/regraft/admin.sock
            {{- with include "regraft.env" . }}
            {{- nindent 12 . }}
            {{- end }}
          {{- if gt (int .Values.replicas) 1 }}
          lifecycle:
            preStop:
              exec:
                command: [/usr/bin/regraft, members, step-down]
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/regraft }
            - { name: run, mountPath: /run/regraft }
            - { name: tmp, mountPath: /tmp }
            {{- include "regraft.volumeMounts" . | nindent 12 }}
        {{- with .Values.extraContainers }}
        {{- include "regraft.extraContainers" (list $ .) | nindent 8 }}
        {{- end }}
      volumes:
        - name: run
          emptyDir: { medium: Memory, sizeLimit: 8Mi }
        - name: tmp
          emptyDir: {}
        {{- include "regraft.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- include "regraft.selectorLabels" . | nindent 10 }}
        # The data depends on both. Kubernetes refuses to change a claim's template, and so guards them.
        annotations:
          regraft.dev/replicas: {{ int .Values.replicas | quote }}
          regraft.dev/cluster-id: {{ .Values.clusterId | quote }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
{{- end }}
