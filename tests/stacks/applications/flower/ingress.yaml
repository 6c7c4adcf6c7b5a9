apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: jobs
  annotations:
    traefik.ingress.kubernetes.io/router.middlewares: NAMESPACE-strip@kubernetescrd
spec:
  rules:
    - host: site.example.com
      http:
        paths:
          - path: /jobs
            pathType: Prefix
            backend:
              service:
                name: flower
                port:
                  name: http
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: strip
spec:
  stripPrefix:
    prefixes:
      - /jobs
