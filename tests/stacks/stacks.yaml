# The stacks of `cargo xtask plays`. Each application is a folder of `applications/`; Traefik stands before every stack.
# `{NAME}` is a captured value, `{number}` a random one, and `{text}` a text of up to 4,000 bytes.
stacks:
  forge:
    applications: [postgresql, pgbouncer, redis, gitea, gitea-routes]
    authorization: token {token}
    login:
      pod: gitea
      run: >-
        gitea admin user create --config /tmp/app.ini --admin --username team --password only-for-plays
        --email team@example.com --must-change-password=false --access-token | grep -oE '[0-9a-f]{40}'
    setup:
      - {request: POST /api/v1/user/repos, body: '{"name": "docs", "auto_init": true}'}
      - {request: POST /api/v1/repos/team/docs/issues, body: '{"title": "Notes"}'}
      - {request: POST /api/v1/repos/team/docs/milestones, body: '{"title": "Next"}'}
    visitsPerSecond: 1.5
    visits:
      - [{request: GET /explore/repos, anonymous: true, expect: /team/docs}]
      - [{request: GET /team/docs/raw/branch/main/README.md, anonymous: true, expect: "# docs"}]
      - [{request: GET /api/v1/user}]
      - [{request: GET /api/v1/users/team, anonymous: true}]
      - [{request: GET /api/v1/repos/team/docs/issues/1}]
      - [{request: GET /api/v1/repos/team/docs/milestones}]
      - [{request: PATCH /api/v1/repos/team/docs/milestones/1, body: '{"description": "{text}"}'}]
    missing: /{number}
  tracking:
    applications: [postgresql, mlflow, nginx]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    setup:
      - {request: POST /api/2.0/mlflow/runs/create, body: '{"experiment_id": "0"}', capture: {run: /run/info/run_id}}
      - {request: PUT /api/2.0/mlflow-artifacts/artifacts/model.txt, body: weights}
    visitsPerSecond: 2
    visits:
      - [{request: "GET /api/2.0/mlflow/experiments/get?experiment_id=0"}]
      - [{request: "GET /api/2.0/mlflow/runs/get?run_id={run}"}]
      - [{request: POST /api/2.0/mlflow/runs/set-tag, body: '{"run_id": "{run}", "key": "step", "value": "{number}"}'}]
      - [{request: GET /api/2.0/mlflow-artifacts/artifacts/model.txt, expect: weights}]
      - [{request: PUT /api/2.0/mlflow-artifacts/artifacts/notes.txt, body: "{text}"}]
    missing: /api/2.0/mlflow/{number}
  jobs:
    applications: [redis, flower, worker]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    visitsPerSecond: 1.5
    visits:
      - - {request: POST /jobs/api/task/send-task/celery.accumulate, body: '{"args": [1]}', capture: {task: /task-id}}
        - {request: "GET /jobs/api/task/result/{task}", afterSeconds: 4, expect: SUCCESS}
      - [{request: GET /jobs/api/task/types}]
    missing: /jobs/{number}
  images:
    applications: [redis, registry, haproxy]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    setup:
      - {request: POST /v2/team/base/blobs/uploads/, capture: {upload: location}}
      - {request: "PUT {upload}&digest=sha256:cae662172fd450bb0cd710a769079c05bfc5d8e35efa6576edc7d0377afdd4a2", body: base}
    visitsPerSecond: 2
    visits:
      - [{request: GET /v2/}]
      - [{request: "GET /v2/_catalog?n=50", anonymous: true, expect: team/base}]
      - [{request: "GET /v2/team/base/blobs/sha256:cae662172fd450bb0cd710a769079c05bfc5d8e35efa6576edc7d0377afdd4a2", anonymous: true, expect: base}]
      - - {request: POST /v2/team/app/blobs/uploads/, capture: {upload: location}}
        - {request: "PUT {upload}&digest=sha256:dac1d7cfa95021764849fd102524e141488c5e3a90f861dbb5a12d9ac8584f85", body: layer}
    missing: /v2/team/app/manifests/{number}
  sensors:
    applications: [influxdb, etcd, caddy]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    setup:
      - {request: "POST /series/query?q=CREATE+USER+team+WITH+PASSWORD+%27only-for-plays%27+WITH+ALL+PRIVILEGES"}
      - {request: "POST /series/query?q=CREATE+DATABASE+site"}
      - {request: "POST /series/write?db=site", body: "heat,room=hall value=20"}
      - {request: POST /settings/put, body: '{"key": "bW9kZQ==", "value": "YXV0bw=="}'}
    visitsPerSecond: 2
    visits:
      - [{request: "POST /series/write?db=site", body: "heat,room=hall value={number}"}]
      - [{request: "POST /series/write?db=site", body: 'notes,room=hall text="{text}"'}]
      - [{request: "GET /series/query?db=site&q=SELECT+last(value)+FROM+heat", expect: values}]
      - [{request: POST /settings/range, body: '{"key": "bW9kZQ=="}', expect: YXV0bw==}]
      - [{request: POST /settings/put, body: '{"key": "bW9kZQ==", "value": "YXV0bw=="}'}]
    missing: /{number}
  library:
    applications: [meilisearch, minio, apache]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    login: {pod: minio, run: mc ready own && mc mb own/books && mc anonymous set public own/books}
    setup:
      - {request: PUT /books/atlas.txt, anonymous: true, body: maps}
      - {request: POST /catalogue/documents, body: '[{"id": 1, "title": "Atlas"}]'}
      - {request: GET /catalogue/documents/1}
    visitsPerSecond: 2
    visits:
      - [{request: GET /books/atlas.txt, anonymous: true, expect: maps}]
      - [{request: PUT /books/notes.txt, anonymous: true, body: "{text}"}]
      - [{request: "GET /catalogue/search?q=atlas&limit=20", expect: Atlas}]
      - [{request: POST /catalogue/search, body: '{"q": "atl", "cropMarker": "{text}"}', expect: Atlas}]
      - [{request: GET /catalogue/documents/1, expect: Atlas}]
    missing: /{number}
  alerts:
    applications: [alertmanager, pushgateway, lighttpd]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    login: {pod: lighttpd, run: mkdir /data/runbooks}
    setup:
      - {request: PUT /runbooks/disk.txt, body: steps}
    visitsPerSecond: 2
    visits:
      - [{request: POST /api/v2/alerts, body: '[{"labels": {"alertname": "DiskFull"}, "annotations": {"details": "{text}"}}]'}]
      - [{request: GET /api/v2/alerts}]
      - [{request: POST /metrics/job/backup, body: "backup_files {number}\n"}]
      - [{request: GET /runbooks/disk.txt, expect: steps}]
      - [{request: PUT /runbooks/notes.txt, body: "{text}"}]
    missing: /{number}
  usage:
    applications: [victoriametrics, redis, webdis, vmauth]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    visitsPerSecond: 2
    visits:
      - [{request: POST /api/v1/import/prometheus, body: "downloads {number}\n"}]
      - [{request: "GET /api/v1/query?query=sum(downloads)", expect: success}]
      - [{request: GET /api/v1/labels, expect: success}]
      - [{request: GET /INCR/downloads}]
      - - {request: PUT /SET/notes, body: "{text}", expect: OK}
        - {request: GET /GET/notes.txt}
    missing: /{number}
  notebooks:
    applications: [mariadb, jupyterhub, configurable-http-proxy]
    authorization: token only-for-plays
    setup:
      - {request: GET /hub/api/users/ada}
    visitsPerSecond: 2
    visits:
      - [{request: GET /hub/login, anonymous: true, expect: Sign in}]
      - [{request: GET /hub/api/users, expect: grace}]
      - [{request: GET /hub/api/users/ada, expect: students}]
      - [{request: GET /hub/api/groups/students, expect: ada}]
      - [{request: PUT /hub/api/groups/students/properties, body: '{"lesson": {number}, "notes": "{text}"}'}]
      - [{request: POST /hub/api/users/ada/activity, body: '{"last_activity": "2025-01-01T00:00:00Z"}'}]
    missing: /hub/{number}
  settings:
    applications: [postgresql, kinto, kinto-reader, varnish]
    authorization: Basic dGVhbTpvbmx5LWZvci1wbGF5cw==
    setup:
      - {request: PUT /v1/buckets/main, body: '{"permissions": {"read": ["system.Everyone"]}}'}
      - {request: PUT /v1/buckets/main/collections/drafts, body: "{}"}
      - {request: PUT /v1/buckets/main/collections/flags, body: "{}"}
      - {request: PUT /v1/buckets/main/collections/flags/records/search, body: '{"data": {"state": "enabled"}}'}
      - {request: PUT /v1/buckets/main/collections/regions, body: "{}"}
      - {request: PUT /v1/buckets/main/collections/regions/records/north, body: '{"data": {"name": "North"}}'}
    visitsPerSecond: 2
    visits:
      - [{request: GET /v1/buckets/main/collections/flags/records, anonymous: true, expect: enabled}]
      - [{request: GET /v1/buckets/main/collections/regions/records, anonymous: true, expect: North}]
      - [{request: GET /v1/buckets/main/collections/flags/records/search, anonymous: true, expect: enabled}]
      - [{request: GET /v1/buckets/main/collections/regions, anonymous: true}]
      - [{request: GET /v1/buckets/main/collections/drafts/records}]
      - [{request: PUT /v1/buckets/main/collections/drafts/records/next, body: '{"data": {"notes": "{text}"}}'}]
      - [{request: PATCH /v1/buckets/main/collections/drafts, body: '{"data": {"revision": {number}}}'}]
    missing: /v1/{number}

# Everyday commits. Each replaces the end of a line by the other one.
routines:
  - {file: gitea/values.yaml, either: ["tag: 1.25.4", "tag: 1.25.5"], author: "renovate[bot]"}
  - {file: gitea/values.yaml, either: ["memory: 512Mi", "memory: 640Mi"]}
  - {file: gitea-routes/middlewares.yaml, either: ["burst: 30", "burst: 40"]}
  - {file: pgbouncer/pgbouncer.yaml, either: [":1.18", ":1.18-r1"], author: "renovate[bot]"}
  - {file: postgresql/postgresql.yaml, either: [":17", ":17-r1"], author: "renovate[bot]"}
  - {file: redis/redis.yaml, either: ["redis:7", "redis:7-r1"], author: "renovate[bot]"}
  - {file: mlflow/mlflow.yaml, either: [":3.3.2", ":3.3.2-r1"]}
  - {file: nginx/nginx.yaml, either: [":1.22", ":1.22-r1"], author: "renovate[bot]"}
  - {file: nginx/nginx.conf, either: ["timeout 60s;", "timeout 90s;"]}
  - {file: flower/flower.yaml, either: [":5.5", ":5.5-r1"]}
  - {file: worker/values.yaml, either: ['"5.5"', '"5.5-r1"']}
  - {file: registry/registry.yaml, either: [":2.8", ":2.8-r1"], author: "renovate[bot]"}
  - {file: haproxy/haproxy.yaml, either: [":2.6", ":2.6-r1"], author: "renovate[bot]"}
  - {file: haproxy/haproxy.cfg, either: ["server 60s", "server 90s"]}
  - {file: influxdb/influxdb.yaml, either: [":1.6", ":1.6-r1"], author: "renovate[bot]"}
  - {file: etcd/etcd.yaml, either: [":3.4", ":3.4-r1"], author: "renovate[bot]"}
  - {file: caddy/caddy.yaml, either: [":2.6", ":2.6-r1"], author: "renovate[bot]"}
  - {file: caddy/Caddyfile, either: ["write 30s", "write 45s"]}
  - {file: meilisearch/meilisearch.yaml, either: [":1.5", ":1.5-r1"], author: "renovate[bot]"}
  - {file: minio/minio.yaml, either: [":2025.1", ":2025.1-r1"], author: "renovate[bot]"}
  - {file: apache/apache.yaml, either: [":2.4", ":2.4-r1"], author: "renovate[bot]"}
  - {file: apache/httpd.conf, either: ["Timeout 60", "Timeout 90"]}
  - {file: alertmanager/alertmanager.yaml, either: [":0.25", ":0.25-r1"], author: "renovate[bot]"}
  - {file: pushgateway/pushgateway.yaml, either: [":1.5", ":1.5-r1"], author: "renovate[bot]"}
  - {file: lighttpd/lighttpd.yaml, either: [":1.4", ":1.4-r1"], author: "renovate[bot]"}
  - {file: lighttpd/lighttpd.conf, either: ["idle = 60", "idle = 90"]}
  - {file: victoriametrics/victoriametrics.yaml, either: [":1.79", ":1.79-r1"], author: "renovate[bot]"}
  - {file: vmauth/vmauth.yaml, either: [":1.79", ":1.79-r1"], author: "renovate[bot]"}
  - {file: webdis/webdis.yaml, either: [":0.1", ":0.1-r1"], author: "renovate[bot]"}
  - {file: webdis/webdis.json, either: ['"threads": 2,', '"threads": 3,']}
  - {file: mariadb/mariadb.yaml, either: [":10.11", ":10.11-r1"], author: "renovate[bot]"}
  - {file: jupyterhub/kustomization.yaml, either: ["newTag: 4.1.6", "newTag: 4.1.6-r1"], author: "renovate[bot]"}
  - {file: jupyterhub/jupyterhub_config.py, either: ["spawn_limit = 64", "spawn_limit = 32"]}
  - {file: configurable-http-proxy/proxy.yaml, either: [":5.2", ":5.2-r1"], author: "renovate[bot]"}
  - {file: kinto/kinto.yaml, either: [":26.5", ":26.5-r1"]}
  - {file: kinto-reader/kinto-reader.yaml, either: [":26.5", ":26.5-r1"]}
  - {file: kinto-reader/kinto.ini, either: ["threads = 4", "threads = 5"]}
  - {file: varnish/varnish.yaml, either: [":7.1", ":7.1-r1"], author: "renovate[bot]"}
  - {file: varnish/default.vcl, either: ["timeout = 60s;", "timeout = 90s;"]}
  - {file: traefik/traefik.yaml, either: [":3.7", ":3.7-r1"], author: "renovate[bot]"}

# Failures outside Git: commands in a pod. Without commands, the network drops the packets to that pod.
accidents:
  - {name: repositories vanish, pod: gitea, begin: mv /data/repositories/team /data/lost, end: mv /data/lost /data/repositories/team}
  - {name: artifacts vanish, pod: mlflow, begin: mv /data/artifacts/model.txt /data/lost, end: mv /data/lost /data/artifacts/model.txt}
  - {name: a folder turns read-only, pod: registry, begin: chmod 555 /data/registry/docker/registry/v2/repositories/team/app/_uploads, end: chmod -R u+w /data/registry}
  - {name: an image vanishes, pod: registry, begin: mv /data/registry/docker/registry/v2/repositories/team/base /data/lost, end: mv /data/lost /data/registry/docker/registry/v2/repositories/team/base}
  - name: the password expires
    pod: postgresql
    begin: psql -U postgres -c "ALTER ROLE app VALID UNTIL '2020-01-01'" -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'"
    end: psql -U postgres -c "ALTER ROLE app VALID UNTIL 'infinity'"
  - name: the database turns read-only
    pod: postgresql
    begin: psql -U postgres -c "ALTER SYSTEM SET default_transaction_read_only = on" -c "SELECT pg_reload_conf()"
    end: psql -U postgres -c "ALTER SYSTEM RESET ALL" -c "SELECT pg_reload_conf()"
  - name: a grant is revoked
    pod: postgresql
    begin: psql -U postgres app -c "REVOKE UPDATE ON ALL TABLES IN SCHEMA public FROM app"
    end: psql -U postgres app -c "GRANT UPDATE ON ALL TABLES IN SCHEMA public TO app"
  - name: somebody changes the password
    pod: influxdb
    begin: influx -username team -password only-for-plays -execute "SET PASSWORD FOR team = 'another'"
    end: influx -username team -password another -execute "SET PASSWORD FOR team = 'only-for-plays'"
  - name: somebody drops the database
    pod: influxdb
    begin: influx -username team -password only-for-plays -execute "DROP DATABASE site"
    end: influx -username team -password only-for-plays -execute "CREATE DATABASE site"
  - {name: the network drops packets to etcd, pod: etcd}
  - {name: a bucket turns read-only, pod: minio, begin: mc anonymous set download own/books, end: mc anonymous set public own/books}
  - {name: somebody moves an object, pod: minio, begin: mc mv own/books/atlas.txt own/books/lost, end: mc mv own/books/lost own/books/atlas.txt}
  - {name: the network drops packets to Meilisearch, pod: meilisearch}
  - {name: a runbook vanishes, pod: lighttpd, begin: mv /data/runbooks/disk.txt /data/lost, end: mv /data/lost /data/runbooks/disk.txt}
  - {name: the network drops packets to Alertmanager, pod: alertmanager}
  - {name: the network drops packets to the Pushgateway, pod: pushgateway}
  - {name: the network drops packets to VictoriaMetrics, pod: victoriametrics}
  - {name: the network drops packets to Webdis, pod: webdis}
  - name: MariaDB turns read-only
    pod: mariadb
    begin: mariadb -uroot -e "SET GLOBAL read_only = on"
    end: mariadb -uroot -e "SET GLOBAL read_only = off"
  - name: somebody locks the account
    pod: mariadb
    begin: mariadb -uroot -e "ALTER USER app ACCOUNT LOCK; KILL USER app"
    end: mariadb -uroot -e "ALTER USER app ACCOUNT UNLOCK"
  - {name: the network drops packets to MariaDB, pod: mariadb}
  - {name: the network drops packets to Kinto's writer, pod: kinto}
  - {name: Redis is full, pod: redis, begin: redis-cli config set maxmemory 1, end: redis-cli config set maxmemory 100mb}
  - {name: Redis turns into a replica, pod: redis, begin: redis-cli replicaof 127.0.0.1 1, end: redis-cli replicaof no one}
  - {name: the network drops packets to PostgreSQL, pod: postgresql}
  - {name: the network drops packets to Redis, pod: redis}
