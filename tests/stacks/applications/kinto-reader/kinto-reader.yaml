apiVersion: apps/v1
kind: Deployment
metadata:
  name: kinto-reader
spec:
  replicas: 3
  minReadySeconds: 30
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: kinto-reader}
  template:
    metadata:
      labels: {app: kinto-reader}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8888", prometheus.io/path: /v1/__metrics__}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      containers:
        - name: kinto
          image: registry.example.com/kinto:26.5
          command: [kinto, start, --ini, /etc/kinto/kinto.ini]
          envFrom:
            - secretRef:
                name: kinto-reader
          ports:
            - name: http
              containerPort: 8888
          readinessProbe: {httpGet: {path: /v1/__lbheartbeat__, port: http}, initialDelaySeconds: 5, timeoutSeconds: 3}
          livenessProbe: {httpGet: {path: /v1/__lbheartbeat__, port: http}, initialDelaySeconds: 60, periodSeconds: 30, timeoutSeconds: 5}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits:
              memory: 256Mi
          volumeMounts:
            - {name: config, mountPath: /etc/kinto}
      volumes:
        - {name: config, configMap: {name: kinto-reader}}
---
apiVersion: v1
kind: Service
metadata:
  name: kinto-reader
spec:
  selector:
    app: kinto-reader
  ports:
    - name: http
      port: 8888
      targetPort: http
