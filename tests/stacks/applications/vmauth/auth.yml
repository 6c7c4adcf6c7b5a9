users:
  - username: team
    password: only-for-plays
    url_map:
      - src_paths:
          - /api/v1/import/prometheus
          - /api/v1/query
          - /api/v1/labels
        url_prefix: http://victoriametrics:8428
      - src_paths:
          - /GET/.+
          - /SET/.+
          - /INCR/.+
        url_prefix: http://webdis:7379
