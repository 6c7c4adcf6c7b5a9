apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata:
  name: images
spec:
  entryPoints:
    - websecure
  routes:
    - kind: Rule
      match: Host(`site.example.com`) && PathPrefix(`/v2`)
      middlewares:
        - name: in-flight
      services:
        - name: haproxy
          port: http
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: in-flight
spec:
  inFlightReq:
    amount: 20
