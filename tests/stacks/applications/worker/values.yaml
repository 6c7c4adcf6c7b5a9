image:
  tag: "5.5"
replicaCount: 1
resources:
  requests: {cpu: 20m, memory: 16Mi}
  limits:
    memory: 256Mi
args:
  - --queues=reports
  - --loglevel=info
config:
  broker_url: redis://redis:6379/0
  result_backend: redis://redis:6379/1
  result_expires: 120
  task_ignore_result: false
  task_default_rate_limit: 600/m
  task_time_limit: 300
  worker_prefetch_multiplier: 4
  accept_content:
    - json
