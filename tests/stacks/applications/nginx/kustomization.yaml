resources: [nginx.yaml, ingress.yaml]
configMapGenerator:
  - {name: nginx, files: [nginx.conf]}
secretGenerator:
  - {name: nginx, files: [users.txt]}
