resources: [pgbouncer.yaml]
configMapGenerator:
  - {name: pgbouncer, files: [pgbouncer.ini]}
secretGenerator:
  - {name: pgbouncer, files: [userlist.txt]}
