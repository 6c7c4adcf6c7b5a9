resources: [webdis.yaml]
configMapGenerator:
  - {name: webdis, files: [webdis.json]}
