resources: [kinto.yaml]
configMapGenerator:
  - {name: kinto, files: [kinto.ini]}
secretGenerator:
  - {name: kinto, envs: [kinto.env]}
