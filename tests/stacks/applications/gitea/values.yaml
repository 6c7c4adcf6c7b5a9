image:
  tag: 1.25.4
replicaCount: 1
resources:
  requests: {cpu: 20m, memory: 32Mi}
  limits:
    memory: 512Mi
service:
  name: http
  port: 3000
  targetPort: 3000
config:
  server:
    PROTOCOL: http
    HTTP_PORT: 3000
    ROOT_URL: https://site.example.com/
  database:
    DB_TYPE: postgres
    HOST: pgbouncer:5432
    NAME: app
    USER: app
    PASSWD: only-for-plays
    SSL_MODE: disable
    MAX_OPEN_CONNS: 15
  cache:
    ADAPTER: redis
    HOST: redis://redis:6379/1
  session:
    PROVIDER: redis
    PROVIDER_CONFIG: redis://redis:6379/2
  repository:
    ROOT: /data/repositories
  service:
    REQUIRE_SIGNIN_VIEW: false
  api:
    MAX_RESPONSE_ITEMS: 50
  metrics:
    ENABLED: true
