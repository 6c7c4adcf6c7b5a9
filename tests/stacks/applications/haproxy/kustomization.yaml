resources: [haproxy.yaml, route.yaml]
configMapGenerator:
  - {name: haproxy, files: [haproxy.cfg]}
