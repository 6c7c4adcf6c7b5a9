resources: [mariadb.yaml]
configMapGenerator:
  - {name: mariadb, files: [my.cnf, start.sh]}
