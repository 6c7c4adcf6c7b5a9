apiVersion: apps/v1
kind: Deployment
metadata:
  name: flower
spec:
  replicas: 1
  selector:
    matchLabels: {app: flower}
  template:
    metadata:
      labels: {app: flower}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "5555"}
    spec:
      enableServiceLinks: false
      containers:
        - name: flower
          image: registry.example.com/celery:5.5
          workingDir: /etc/celery
          command: [celery, --config=celeryconfig, flower]
          args:
            - --port=5555
            - --max_tasks=1000
            - --purge_offline_workers=60
            - --basic_auth=team:only-for-plays
          ports:
            - name: http
              containerPort: 5555
          readinessProbe: {httpGet: {path: /healthcheck, port: http}, initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 10}
          livenessProbe: {httpGet: {path: /healthcheck, port: http}, initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 10}
          resources:
            requests: {cpu: 20m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/celery}
      volumes:
        - {name: config, configMap: {name: flower}}
---
apiVersion: v1
kind: Service
metadata:
  name: flower
spec:
  selector:
    app: flower
  ports:
    - name: http
      port: 5555
      targetPort: http
