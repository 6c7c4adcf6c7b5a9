resources: [kinto-reader.yaml]
configMapGenerator:
  - {name: kinto-reader, files: [kinto.ini]}
secretGenerator:
  - {name: kinto-reader, envs: [kinto.env]}
