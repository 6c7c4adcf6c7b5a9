apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: victoriametrics
spec:
  replicas: 1
  serviceName: victoriametrics
  selector:
    matchLabels: {app: victoriametrics}
  template:
    metadata:
      labels: {app: victoriametrics}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8428"}
    spec:
      securityContext: {fsGroup: 1000}
      terminationGracePeriodSeconds: 60
      containers:
        - name: server
          image: registry.example.com/victoriametrics:1.79
          command: [victoria-metrics, --storageDataPath=/storage, --memory.allowedBytes=64MB]
          args:
            - --retentionPeriod=1
            - --loggerFormat=json
            - --maxInsertRequestSize=32768
            - --search.maxQueryLen=1024
          ports:
            - name: http
              containerPort: 8428
          readinessProbe: {httpGet: {path: /health, port: http}, initialDelaySeconds: 5, periodSeconds: 15, timeoutSeconds: 5}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 30, periodSeconds: 30, timeoutSeconds: 5, failureThreshold: 10}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: storage, mountPath: /storage}
  volumeClaimTemplates:
    - {metadata: {name: storage}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
apiVersion: v1
kind: Service
metadata:
  name: victoriametrics
spec:
  selector:
    app: victoriametrics
  ports:
    - name: http
      port: 8428
      targetPort: http
