resources: [flower.yaml, ingress.yaml]
configMapGenerator:
  - {name: flower, files: [celeryconfig.py=celery.conf]}
