resources: [redis.yaml]
configMapGenerator:
  - {name: redis, files: [redis.conf]}
