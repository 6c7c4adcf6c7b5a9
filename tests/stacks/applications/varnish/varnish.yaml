apiVersion: apps/v1
kind: Deployment
metadata:
  name: varnish
spec:
  replicas: 1
  selector:
    matchLabels: {app: varnish}
  template:
    metadata:
      labels: {app: varnish}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9131"}
    spec:
      securityContext: {fsGroup: 1000}
      containers:
        - name: varnish
          image: registry.example.com/varnish:7.1
          command: [varnishd, -F, -T, none, -n, /var/lib/varnish/cache, -f, /etc/varnish/default.vcl, -p, "cc_command=exec tcc -shared -nostdlib -o %o %s"]
          args:
            - -a:6081
            - -smalloc,32m
            - -pthread_pool_min=50
            - -pthread_pool_max=1000
            - -pthread_pool_timeout=120
            - -pvsl_space=4m
          ports:
            - name: http
              containerPort: 6081
          readinessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 5}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 30, timeoutSeconds: 5}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/varnish}
            - {name: state, mountPath: /var/lib/varnish}
        - name: metrics
          image: registry.example.com/varnish:7.1
          command: [prometheus-varnish-exporter, -n, /var/lib/varnish/cache]
          env: [{name: VSM_NOPID, value: "1"}]
          resources:
            requests: {cpu: 5m, memory: 16Mi}
          volumeMounts:
            - {name: state, mountPath: /var/lib/varnish}
      volumes:
        - {name: config, configMap: {name: varnish}}
        - {name: state, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: varnish
spec:
  selector:
    app: varnish
  ports:
    - name: http
      port: 80
      targetPort: http
