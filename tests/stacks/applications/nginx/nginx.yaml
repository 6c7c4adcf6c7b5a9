apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  replicas: 1
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx}
    spec:
      containers:
        - name: nginx
          image: registry.example.com/nginx:1.22
          command: [nginx, -e, stderr, -g, daemon off;]
          ports:
            - name: http
              containerPort: 8080
          readinessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 5, periodSeconds: 5, timeoutSeconds: 3}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 30, timeoutSeconds: 5, failureThreshold: 6}
          resources:
            requests: {cpu: 10m, memory: 8Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/nginx}
            - {name: users, mountPath: /etc/users}
            - {name: buffers, mountPath: /var/lib/nginx}
      volumes:
        - {name: config, configMap: {name: nginx}}
        - {name: users, secret: {secretName: nginx}}
        - {name: buffers, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: nginx
spec:
  selector:
    app: nginx
  ports:
    - name: http
      port: 80
      targetPort: http
