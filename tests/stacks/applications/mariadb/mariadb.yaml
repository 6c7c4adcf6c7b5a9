apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mariadb
spec:
  replicas: 1
  serviceName: mariadb
  selector:
    matchLabels: {app: mariadb}
  template:
    metadata:
      labels: {app: mariadb}
    spec:
      securityContext: {fsGroup: 1000}
      containers:
        - name: mariadb
          image: registry.example.com/mariadb:10.11
          command: [sh, /etc/mysql/start.sh]
          env:
            - {name: MYSQL_UNIX_PORT, value: /tmp/mysql.sock}
            - {name: APP_PASSWORD, valueFrom: {secretKeyRef: {name: mariadb, key: password}}}
          ports:
            - name: mysql
              containerPort: 3306
          readinessProbe: {exec: {command: [mariadb, -uroot, -e, SELECT 1]}, initialDelaySeconds: 30, timeoutSeconds: 5}
          livenessProbe: {exec: {command: [mariadb, -uroot, -e, SELECT 1]}, initialDelaySeconds: 120, timeoutSeconds: 5}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits:
              memory: 384Mi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/mysql}
      volumes:
        - {name: config, configMap: {name: mariadb}}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
---
apiVersion: v1
kind: Service
metadata:
  name: mariadb
spec:
  selector:
    app: mariadb
  ports:
    - name: mysql
      port: 3306
      targetPort: mysql
---
apiVersion: v1
kind: Secret
metadata:
  name: mariadb
stringData:
  password: only-for-plays
