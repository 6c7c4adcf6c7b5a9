apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata:
  name: code
spec:
  entryPoints:
    - websecure
  routes:
    - kind: Rule
      match: Host(`site.example.com`) && PathPrefix(`/api`)
      middlewares:
        - name: rate-limit
        - name: body-limit
      services:
        - name: gitea-http
          port: 3000
    - kind: Rule
      match: Host(`site.example.com`)
      middlewares:
        - name: offices
      services:
        - name: gitea-http
          port: 3000
          scheme: http
  tls:
    options:
      name: modern
---
apiVersion: traefik.io/v1alpha1
kind: TLSOption
metadata:
  name: modern
spec:
  minVersion: VersionTLS12
  sniStrict: false
