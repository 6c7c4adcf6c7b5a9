apiVersion: apps/v1
kind: Deployment
metadata:
  name: hub
spec:
  replicas: 1
  selector:
    matchLabels: {app: jupyterhub}
  template:
    metadata:
      labels: {app: jupyterhub}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8081", prometheus.io/path: /hub/metrics}
    spec:
      initContainers:
        - name: upgrade-db
          image: registry.example.com/jupyterhub
          workingDir: /tmp
          command: [jupyterhub, upgrade-db, --config=/etc/jupyterhub/jupyterhub_config.py]
          envFrom: [{secretRef: {name: jupyterhub}}]
          volumeMounts:
            - {name: config, mountPath: /etc/jupyterhub}
      containers:
        - name: hub
          image: registry.example.com/jupyterhub
          workingDir: /tmp
          command: [jupyterhub, --config=/etc/jupyterhub/jupyterhub_config.py]
          envFrom:
            - secretRef:
                name: jupyterhub
          ports:
            - name: http
              containerPort: 8081
          readinessProbe: {httpGet: {path: /hub/health, port: http}, periodSeconds: 5, timeoutSeconds: 3}
          resources:
            requests: {cpu: 20m, memory: 64Mi}
            limits:
              memory: 512Mi
          volumeMounts:
            - {name: config, mountPath: /etc/jupyterhub}
      volumes:
        - {name: config, configMap: {name: jupyterhub}}
---
apiVersion: v1
kind: Service
metadata:
  name: hub
spec:
  selector:
    app: jupyterhub
  ports:
    - name: http
      port: 8081
      targetPort: http
