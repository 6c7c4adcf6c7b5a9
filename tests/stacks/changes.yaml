# The commits of `cargo xtask plays` that no random mutation makes. An entry belongs to each stack that has all the applications
# whose files it edits.
#
#   kind      denies: a person means it, and some visits get 401, 403 or 429 while others succeed
#             harms: a mistake
#             migrates: a release that migrates its data, and harms visitors
#             keepsAddress: a good release, whose caller keeps the address of the old pod
#   edits     One commit. Each edit replaces the first `from` in a file of `applications/` by `to`. NAMESPACE is the stack's.
#             Routine commits of earlier plays stay, so `from` must match on both sides of each routine.
#             A routine commit in the same play leaves all files of the entry alone.
#   routines  For each of these files, the commit also flips its first routine of `stacks.yaml`.
#   prepare   The edits of a commit before the calm. The end of the play reverts it.
#   undo      A command that a person runs in a pod before the revert, so that the old version works.

- kind: denies
  message: Keep anonymous clients out of the catalogue
  edits:
    - file: haproxy/haproxy.cfg
      from: "  acl reads"
      to: "  http-request deny deny_status 403 if { path /v2/_catalog } !{ http_auth(team) }\n  acl reads"
- kind: denies
  message: Throttle the training jobs that flood the tracking API
  edits:
    - {file: nginx/nginx.conf, from: rate=20r/s;, to: "rate=40r/m;\n  limit_req_status 429;"}
    - {file: nginx/nginx.conf, from: burst=40, to: burst=5}
- kind: denies
  message: Slow down the bots that poll the API
  edits:
    - {file: gitea-routes/middlewares.yaml, from: "average: 10\n    period: 1s", to: "average: 1\n    period: 3s"}
- kind: denies
  message: Freeze the settings until the inspection is over
  edits:
    - {file: caddy/Caddyfile, from: "    reverse_proxy etcd", to: "    respond /v3/kv/put Frozen 403\n    reverse_proxy etcd"}
- kind: denies
  message: Close the raw documents, which hold the names of borrowers
  edits:
    - file: apache/httpd.conf
      from: "</Location>\n"
      to: "</Location>\n<Location /catalogue/documents/>\n  Require all denied\n</Location>\n"
- kind: denies
  message: Runbooks are edited in the wiki from now on
  edits:
    - {file: lighttpd/lighttpd.conf, from: "  webdav.activate", to: "  webdav.is-readonly = \"enable\"\n  webdav.activate"}
- kind: denies
  message: Limit each client to one request a second
  edits:
    - {file: flower/ingress.yaml, from: strip@kubernetescrd, to: "strip@kubernetescrd,NAMESPACE-limit@kubernetescrd"}
    - file: flower/ingress.yaml
      from: "---\n"
      to: |
        ---
        apiVersion: traefik.io/v1alpha1
        kind: Middleware
        metadata:
          name: limit
        spec:
          rateLimit:
            average: 1
            burst: 5
        ---
- kind: denies
  message: Freeze the drafts until the release is signed
  edits:
    - file: varnish/default.vcl
      from: "  if (req.http.Authorization)"
      to: "  if (req.method != \"GET\" && req.url ~ \"/collections/drafts\") {\n    return (synth(403));\n  }\n  if (req.http.Authorization)"
- kind: denies
  message: Shed the anonymous reads that the cache cannot answer
  edits:
    - file: varnish/default.vcl
      from: "  if (req.http.Authorization)"
      to: "  if (!req.http.Authorization && req.url !~ \"/records$\") {\n    return (synth(429));\n  }\n  if (req.http.Authorization)"
- kind: denies
  message: Only the registrar edits groups from now on
  edits:
    - {file: jupyterhub/jupyterhub_config.py, from: '"groups"]', to: '"read:groups"]'}

# A proxy answers some requests itself.
- kind: harms
  message: Check the content type of uploads
  edits:
    - file: haproxy/haproxy.cfg
      from: "  use_backend"
      to: "  http-request deny deny_status 400 if { method PUT } !{ req.hdr(content-type) -m str application/octet-stream }\n  use_backend"
- kind: harms
  message: Reject queries with odd characters
  edits:
    - file: nginx/nginx.conf
      from: "      limit_req zone"
      to: "      if ($args ~ \"[^a-z0-9=&]\") {\n        return 400;\n      }\n      limit_req zone"
- kind: harms
  message: Harden Apache as the scanner suggests
  edits:
    - {file: apache/httpd.conf, from: LimitRequestFields 50, to: "LimitRequestFields 8\nServerTokens Prod\nTraceEnable off"}
- kind: harms
  message: Allow range queries for the dashboards
  edits:
    - {file: vmauth/auth.yml, from: "/api/v1/query\n", to: "/api/v1/query_range\n"}
- kind: harms
  message: A measurement is one short line, so accept no more
  edits:
    - {file: caddy/Caddyfile, from: max_size 100kb, to: max_size 1kb}
- kind: harms
  message: Reject unknown methods at the edge
  edits:
    - file: varnish/default.vcl
      from: "sub vcl_recv {\n"
      to: "sub vcl_recv {\n  if (req.method !~ \"^(GET|HEAD|OPTIONS|POST|PUT|DELETE)$\") {\n    return (synth(400));\n  }\n"
# The unit is milliseconds.
- kind: harms
  message: Wait at most five seconds for the hub
  edits:
    - {file: configurable-http-proxy/proxy.yaml, from: --proxy-timeout=60000, to: --proxy-timeout=5}

# A service restarts with a bad setting, and its callers fail.
- kind: harms
  message: Require TLS for the application's connections
  edits:
    - {file: postgresql/pg_hba.conf, from: host app app, to: hostssl app app}
- kind: harms
  message: Take the public schema out of the search path
  edits:
    - {file: postgresql/postgresql.conf, from: search_path = public, to: "search_path = '\"$user\"'"}
- kind: harms
  message: Shrink InfluxDB's cache to fit the smaller nodes
  edits:
    - {file: influxdb/influxdb.conf, from: 'cache-max-memory-size = "1g"', to: cache-max-memory-size = 256}
- kind: harms
  message: Protect VictoriaMetrics with a password of its own
  edits:
    - file: victoriametrics/victoriametrics.yaml
      from: "- --retentionPeriod=1\n"
      to: "- --retentionPeriod=1\n            - --httpAuth.username=metrics\n            - --httpAuth.password=only-for-plays\n"
- kind: harms
  message: Keep Meilisearch's indexes apart from its dumps
  edits:
    - {file: meilisearch/meilisearch.yaml, from: "--no-analytics]", to: "--no-analytics, --db-path=/data/live]"}
- kind: harms
  message: Make listing the catalogue cheaper
  edits:
    - {file: registry/config.yml, from: "maxentries: 100", to: "maxentries: 20"}
# JupyterHub answers 403 while it cannot look tokens up.
- kind: harms
  message: Do not let MariaDB listen on all interfaces, as the benchmark advises
  edits:
    - {file: mariadb/my.cnf, from: bind_address = 0.0.0.0, to: bind_address = 127.0.0.1}
- kind: harms
  message: Prepare MariaDB's settings for a replica
  edits:
    - {file: mariadb/my.cnf, from: "port = 3306\n", to: "port = 3306\nserver_id = 2\nread_only = on\n"}

# A cache hides the fault for minutes.
- kind: harms
  message: Keep the artifacts in a folder for each team
  prepare:
    - {file: nginx/nginx.conf, from: "  access_log", to: "  proxy_cache_path /var/lib/nginx/cache keys_zone=artifacts:1m;\n  access_log"}
    - file: nginx/nginx.conf
      from: "      client_max_body_size"
      to: "      proxy_cache artifacts;\n      proxy_cache_valid 200 4m;\n      proxy_ignore_headers Cache-Control Expires;\n      client_max_body_size"
  edits:
    - {file: mlflow/mlflow.yaml, from: "- --port=5000\n", to: "- --port=5000\n            - --artifacts-destination=/data/teams/research\n"}
# The comment becomes part of the value, so only lists fail. Varnish serves them until a minute after the last old reader stops.
# With the usual `ttl`, that could be too late for the label.
- kind: harms
  message: Send longer pages to anonymous clients
  prepare:
    - {file: varnish/default.vcl, from: beresp.ttl = 60s, to: beresp.ttl = 30s}
  edits:
    - {file: kinto-reader/kinto.ini, from: paginate_by = 100, to: "paginate_by = 500  # fewer round trips"}

# A slow rollout brings the fault pod by pod.
- kind: harms
  message: Use the settings of the mirror for all registries
  prepare:
    - {file: registry/registry.yaml, from: "replicas: 1", to: "replicas: 3"}
    - {file: registry/registry.yaml, from: "minReadySeconds: 5", to: "minReadySeconds: 60"}
  edits:
    - {file: registry/config.yml, from: "enabled: false", to: "enabled: true"}
- kind: harms
  message: Let Webdis buffer less for each client
  prepare:
    - {file: webdis/webdis.yaml, from: "replicas: 1", to: "replicas: 3\n  minReadySeconds: 45"}
  edits:
    - {file: webdis/webdis.json, from: "16384", to: "1024"}
- kind: harms
  message: Encrypt the readers' connections to PostgreSQL
  edits:
    - {file: kinto-reader/kinto-reader.yaml, from: "envFrom:\n", to: "env:\n            - {name: PGSSLMODE, value: require}\n          envFrom:\n"}

- kind: migrates
  message: Release MLflow, with a bound on the values of tags
  routines: [mlflow/mlflow.yaml]
  edits:
    - file: mlflow/mlflow.yaml
      from: "enableServiceLinks: false\n"
      to: |
        enableServiceLinks: false
              initContainers:
                - name: db-migration
                  image: registry.example.com/postgresql:17
                  command: [psql, "$(MLFLOW_BACKEND_STORE_URI)", --command]
                  args: ["ALTER TABLE tags DROP CONSTRAINT IF EXISTS short, ADD CONSTRAINT short CHECK (length(value) < 3) NOT VALID"]
                  envFrom: [{secretRef: {name: mlflow}}]
  undo: {pod: postgresql, run: 'psql -U postgres app -c "ALTER TABLE tags DROP CONSTRAINT IF EXISTS short"'}
- kind: migrates
  message: Release MLflow, with the new layout of artifacts
  routines: [mlflow/mlflow.yaml]
  edits:
    - file: mlflow/mlflow.yaml
      from: "enableServiceLinks: false\n"
      to: |
        enableServiceLinks: false
              initContainers:
                - name: prepare
                  image: registry.example.com/mlflow:3.3.2
                  workingDir: /tmp
                  command: [env, MLFLOW_DISABLE_TELEMETRY=true, mlflow, db, upgrade, "$(MLFLOW_BACKEND_STORE_URI)"]
                  envFrom: [{secretRef: {name: mlflow}}]
    - {file: mlflow/mlflow.yaml, from: "- --port=5000\n", to: "- --port=5000\n            - --artifacts-destination=/data/v2\n"}
- kind: migrates
  message: Release Gitea, with our changes to its schema
  routines: [gitea/values.yaml]
  edits:
    - file: gitea/templates/gitea.yaml
      from: "terminationGracePeriodSeconds: 60\n"
      to: |
        terminationGracePeriodSeconds: 60
              initContainers:
                - name: upgrade-schema
                  image: registry.example.com/postgresql:17
                  command: [psql, "postgresql://app:only-for-plays@postgresql/app", --command]
                  args: ["ALTER TABLE milestone DROP CONSTRAINT IF EXISTS short, ADD CONSTRAINT short CHECK (length(content) < 256) NOT VALID"]
  undo: {pod: postgresql, run: 'psql -U postgres app -c "ALTER TABLE milestone DROP CONSTRAINT IF EXISTS short"'}
- kind: migrates
  message: Release lighttpd, and keep the runbooks as Markdown
  routines: [lighttpd/lighttpd.yaml]
  edits:
    - file: lighttpd/lighttpd.yaml
      from: "securityContext: {fsGroup: 1000}\n"
      to: |
        securityContext: {fsGroup: 1000}
              initContainers:
                - name: migrate-runbooks
                  image: registry.example.com/lighttpd:1.4
                  workingDir: /data/runbooks
                  command: [sh, -c, 'for file in *.txt; do if [ -e "$file" ]; then mv "$file" "${file%.txt}.md"; fi; done']
                  volumeMounts:
                    - {name: data, mountPath: /data}
  undo: {pod: lighttpd, run: "cd /data/runbooks && if [ -e disk.md ]; then mv disk.md disk.txt; fi"}
# The init container `upgrade-db` migrates. Version 5 calls the function, but the login page has no user.
- kind: migrates
  message: Upgrade JupyterHub to 5.2.1, and greet users by name
  edits:
    - {file: jupyterhub/kustomization.yaml, from: "newTag: 4.1.6", to: "newTag: 5.2.1"}
    - {file: jupyterhub/jupyterhub_config.py, from: '"Welcome"', to: 'lambda user: f"Welcome, {user.name}"'}
  # The old version needs the old schema, and fills an empty database from its settings. The hub's open transaction would block the drop.
  undo:
    pod: mariadb
    run: mariadb -uroot -e "ALTER USER app ACCOUNT LOCK; KILL USER app; DROP DATABASE app; CREATE DATABASE app; ALTER USER app ACCOUNT UNLOCK"
# Most drafts are too long for the new table.
- kind: migrates
  message: Release Kinto, with an audit trail of all edits
  routines: [kinto/kinto.yaml]
  edits:
    - file: kinto/kinto.yaml
      from: "mountPath: /etc/kinto}\n"
      to: |
        mountPath: /etc/kinto}
                - name: migrate-audit
                  image: registry.example.com/postgresql:17
                  command: [psql, "$(KINTO_STORAGE_URL)", --command]
                  args:
                    - >-
                      CREATE TABLE IF NOT EXISTS audit (id text, data varchar(255));
                      CREATE OR REPLACE FUNCTION audit_edit() RETURNS trigger LANGUAGE plpgsql
                      AS 'BEGIN INSERT INTO audit VALUES (NEW.id, NEW.data::text); RETURN NULL; END';
                      CREATE OR REPLACE TRIGGER audit AFTER INSERT OR UPDATE ON objects FOR EACH ROW EXECUTE FUNCTION audit_edit()
                  envFrom: [{secretRef: {name: kinto}}]
  undo: {pod: postgresql, run: 'psql -U postgres app -c "DROP FUNCTION IF EXISTS audit_edit CASCADE"'}

# These proxies resolve a name once, at their start. The name of a headless Service gives them the address of a pod.
- kind: keepsAddress
  message: Update mlflow
  routines: [mlflow/mlflow.yaml]
  prepare:
    - {file: nginx/nginx.conf, from: "mlflow:80", to: "mlflow-pods:5000"}
    - {file: nginx/nginx.conf, from: "mlflow:80", to: "mlflow-pods:5000"}
    - file: nginx/nginx.yaml
      from: "---\n"
      to: |
        ---
        apiVersion: v1
        kind: Service
        metadata:
          name: mlflow-pods
        spec: {clusterIP: None, selector: {app: mlflow}, ports: [{name: http, port: 5000}]}
        ---
- kind: keepsAddress
  message: Update registry
  routines: [registry/registry.yaml]
  prepare:
    - {file: haproxy/haproxy.cfg, from: "registry:5000", to: "registry-pods:5000"}
    - file: haproxy/haproxy.yaml
      from: "---\n"
      to: |
        ---
        apiVersion: v1
        kind: Service
        metadata:
          name: registry-pods
        spec: {clusterIP: None, selector: {app: registry}, ports: [{name: http, port: 5000}]}
        ---
- kind: keepsAddress
  message: Update pushgateway
  routines: [pushgateway/pushgateway.yaml]
  prepare:
    - {file: lighttpd/lighttpd.conf, from: '"pushgateway"', to: '"pushgateway-pods"'}
    - file: lighttpd/lighttpd.yaml
      from: "---\n"
      to: |
        ---
        apiVersion: v1
        kind: Service
        metadata:
          name: pushgateway-pods
        spec: {clusterIP: None, selector: {app: pushgateway}, ports: [{name: http, port: 9091}]}
        ---
# Varnish refuses a name with several addresses, so this is the writer and not the readers.
- kind: keepsAddress
  message: Update kinto
  routines: [kinto/kinto.yaml]
  prepare:
    - {file: varnish/default.vcl, from: '"kinto";', to: '"kinto-pods";'}
    - file: varnish/varnish.yaml
      from: "---\n"
      to: |
        ---
        apiVersion: v1
        kind: Service
        metadata:
          name: kinto-pods
        spec: {clusterIP: None, selector: {app: kinto}, ports: [{name: http, port: 8888}]}
        ---
