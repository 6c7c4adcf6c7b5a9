apiVersion: apps/v1
kind: Deployment
metadata:
  name: proxy
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: configurable-http-proxy}
  template:
    metadata:
      labels: {app: configurable-http-proxy}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8002"}
    spec:
      containers:
        - name: chp
          image: registry.example.com/configurable-http-proxy:5.2
          command: [configurable-http-proxy, --ip=0.0.0.0, --api-ip=0.0.0.0, --metrics-ip=0.0.0.0, --metrics-port=8002]
          args:
            - --port=8000
            - --api-port=8001
            - --default-target=http://hub:8081
            - --error-target=http://hub:8081/hub/error
            - --proxy-timeout=60000
            - --log-level=info
          env:
            - {name: CONFIGPROXY_AUTH_TOKEN, valueFrom: {secretKeyRef: {name: proxy, key: token}}}
          ports:
            - name: http
              containerPort: 8000
            - name: api
              containerPort: 8001
          readinessProbe: {httpGet: {path: /_chp_healthz, port: http}, periodSeconds: 5, timeoutSeconds: 3}
          livenessProbe: {httpGet: {path: /_chp_healthz, port: http}, initialDelaySeconds: 60, timeoutSeconds: 3}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: proxy-public
spec:
  selector:
    app: configurable-http-proxy
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: v1
kind: Service
metadata:
  name: proxy-api
spec:
  selector:
    app: configurable-http-proxy
  ports:
    - name: api
      port: 8001
      targetPort: api
---
apiVersion: v1
kind: Secret
metadata:
  name: proxy
stringData:
  token: only-for-plays
