apiVersion: apps/v1
kind: Deployment
metadata:
  name: vmauth
spec:
  replicas: 1
  selector:
    matchLabels: {app: vmauth}
  template:
    metadata:
      labels: {app: vmauth}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8427"}
    spec:
      containers:
        - name: vmauth
          image: registry.example.com/victoriametrics:1.79
          command: [vmauth, --auth.config=/config/auth.yml, --loggerFormat=json]
          ports:
            - name: http
              containerPort: 8427
          readinessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 5, periodSeconds: 15}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 5, periodSeconds: 15, timeoutSeconds: 5}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          volumeMounts:
            - {name: config, mountPath: /config}
      volumes:
        - {name: config, secret: {secretName: vmauth}}
---
apiVersion: v1
kind: Service
metadata:
  name: vmauth
spec:
  selector:
    app: vmauth
  ports:
    - name: http
      port: 8427
      targetPort: http
