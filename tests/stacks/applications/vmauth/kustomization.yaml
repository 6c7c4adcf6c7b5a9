resources: [vmauth.yaml, ingress.yaml]
secretGenerator:
  - {name: vmauth, files: [auth.yml]}
