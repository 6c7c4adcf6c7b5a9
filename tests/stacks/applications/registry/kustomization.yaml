resources: [registry.yaml]
configMapGenerator:
  - {name: registry, files: [config.yml]}
