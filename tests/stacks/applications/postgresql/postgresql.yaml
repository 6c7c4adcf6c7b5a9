apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postgresql
spec:
  replicas: 1
  serviceName: postgresql
  selector:
    matchLabels: {app: postgresql}
  template:
    metadata:
      labels: {app: postgresql}
    spec:
      securityContext: {fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: postgresql
          image: registry.example.com/postgresql:17
          command: [sh, /etc/postgresql/start.sh]
          env:
            - {name: PGDATA, value: /data/pg}
            - {name: APP_PASSWORD, valueFrom: {secretKeyRef: {name: postgresql, key: password}}}
          ports:
            - name: tcp-postgresql
              containerPort: 5432
          readinessProbe: {exec: {command: [pg_isready, -U, postgres, -h, 127.0.0.1]}, initialDelaySeconds: 5, timeoutSeconds: 5, failureThreshold: 6}
          livenessProbe: {exec: {command: [pg_isready, -U, postgres, -h, 127.0.0.1]}, initialDelaySeconds: 30, timeoutSeconds: 5, failureThreshold: 6}
          lifecycle: {preStop: {exec: {command: [kill, -INT, "1"]}}}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits:
              memory: 256Mi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/postgresql}
      volumes:
        - {name: config, configMap: {name: postgresql}}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
---
apiVersion: v1
kind: Service
metadata:
  name: postgresql
spec:
  selector:
    app: postgresql
  ports:
    - name: tcp-postgresql
      port: 5432
      targetPort: tcp-postgresql
---
apiVersion: v1
kind: Secret
metadata:
  name: postgresql
stringData:
  password: only-for-plays
