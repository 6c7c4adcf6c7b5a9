resources: [varnish.yaml, ingress.yaml]
configMapGenerator:
  - {name: varnish, files: [default.vcl]}
