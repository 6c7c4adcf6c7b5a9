resources: [postgresql.yaml]
configMapGenerator:
  - {name: postgresql, files: [postgresql.conf, pg_hba.conf, start.sh]}
