apiVersion: apps/v1
kind: Deployment
metadata:
  name: webdis
spec:
  replicas: 1
  selector:
    matchLabels: {app: webdis}
  template:
    metadata:
      labels: {app: webdis}
    spec:
      containers:
        - name: webdis
          image: registry.example.com/webdis:0.1
          command: [webdis, /config/webdis.json]
          ports:
            - name: http
              containerPort: 7379
          readinessProbe: {httpGet: {path: /PING, port: http}}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          volumeMounts:
            - {name: config, mountPath: /config}
      volumes:
        - {name: config, configMap: {name: webdis}}
---
apiVersion: v1
kind: Service
metadata:
  name: webdis
spec:
  selector:
    app: webdis
  ports:
    - name: http
      port: 7379
      targetPort: http
