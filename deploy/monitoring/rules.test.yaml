# Run with `promtool test rules rules.test.yaml`.
rule_files: [rules.yaml]
evaluation_interval: 1m

tests:
  - name: members that report the same faults give one alert for each, and a member without a majority adds none
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x130 }
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="2"}', values: 0+60x130 }
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="3"}', values: 0x130 }
      - { series: 'regraft_raft_leader{job="r", instance="1"}', values: 1x130 }
      - { series: 'regraft_application_escalated{job="r", instance="1", application="shop"}', values: 1x130 }
      - { series: 'regraft_application_escalated{job="r", instance="2", application="shop"}', values: 1x130 }
      - { series: 'regraft_application_escalated{job="r", instance="3", application="old"}', values: 1x130 }
      - { series: 'regraft_application_incident{job="r", instance="1", application="cart", phase="Proposed"}', values: 1x130 }
      - { series: 'regraft_application_incident{job="r", instance="1", application="mail", phase="Open"}', values: 1x130 }
      - series: 'regraft_application_health_status{job="r", instance="1", application="shop", cluster="eu", status="Degraded"}'
        values: 1x130
      - series: 'regraft_application_health_status{job="r", instance="3", application="old", cluster="eu", status="Degraded"}'
        values: 1x130
    promql_expr_test:
      - expr: count by (alertname, application, instance) (ALERTS{alertstate="firing"})
        eval_time: 125m
        exp_samples:
          - { labels: '{alertname="RegraftApplicationEscalated", application="shop"}', value: 1 }
          - { labels: '{alertname="RegraftProposalWaits", application="cart"}', value: 1 }
          - { labels: '{alertname="RegraftIncidentOpen", application="mail"}', value: 1 }
          - { labels: '{alertname="RegraftApplicationDegraded", application="shop"}', value: 1 }
          - { labels: '{alertname="RegraftMemberWithoutMajority", instance="3"}', value: 1 }

  - name: a lost cluster is one alert, and not one for each of its applications
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x20 }
      - { series: 'regraft_cluster_ready{job="r", instance="1", cluster="eu"}', values: 0x20 }
      - { series: 'regraft_cluster_ready{job="r", instance="1", cluster="us"}', values: 0x20 }
      - { series: 'regraft_cluster_ready{job="r", instance="2", cluster="us"}', values: 1x20 }
      - series: 'regraft_application_sync_status{job="r", instance="1", application="shop", cluster="eu", status="Unreachable"}'
        values: 1x20
      - series: 'regraft_application_sync_status{job="r", instance="1", application="shop", cluster="us", status="Blocked"}'
        values: 1x20
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RegraftClusterLost", cluster="eu"}', value: 1 }
          - { labels: '{alertname="RegraftApplicationNotSynced", cluster="us"}', value: 1 }

  - name: one member is enough for an alert about other services or certificates, and no TLS is no expiry
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x70 }
      - { series: 'regraft_repository_readable{job="r", instance="1", repository="fleet"}', values: 0x70 }
      - { series: 'regraft_repository_readable{job="r", instance="2", repository="fleet"}', values: 1x70 }
      - { series: 'regraft_configuration_valid{job="r", instance="1", repository="fleet"}', values: 0x70 }
      - { series: 'regraft_alertmanager_reachable{job="r", instance="1", alertmanager="main"}', values: 0x70 }
      - { series: 'regraft_alertmanager_reachable{job="r", instance="2", alertmanager="main"}', values: 1x70 }
      - { series: 'regraft_notifications_due{job="r", instance="1", receiver="chat"}', values: 2x70 }
      - { series: 'regraft_notifications_due{job="r", instance="2", receiver="chat"}', values: 0x70 }
      - { series: 'regraft_forge_failing{job="r", instance="1", repository="fleet", work="statuses"}', values: 1x70 }
      - { series: 'regraft_forge_failing{job="r", instance="1", repository="fleet", work="proposals"}', values: 0x70 }
      - { series: 'regraft_certificate_expiration_timestamp_seconds{job="r", instance="1"}', values: 864000x70 }
      - { series: 'regraft_certificate_expiration_timestamp_seconds{job="r", instance="2"}', values: 8640000x70 }
      - { series: 'regraft_certificate_expiration_timestamp_seconds{job="alone", instance="1"}', values: 0x70 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="RegraftRepositoryUnreadable"}', value: 1 }
          - { labels: '{alertname="RegraftConfigurationInvalid"}', value: 1 }
          - { labels: '{alertname="RegraftAlertmanagerUnreachable"}', value: 1 }
          - { labels: '{alertname="RegraftNotificationsDelayed"}', value: 1 }
          - { labels: '{alertname="RegraftForgeFails"}', value: 1 }
          - { labels: '{alertname="RegraftCertificateExpires"}', value: 1 }

  - name: a source that stays lost gives one alert, and one that is soon back gives none
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x20 }
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="2"}', values: 0+60x20 }
      - { series: 'regraft_blind_spots{job="r", instance="1", source="metrics", place="eu"}', values: 3x20 }
      - { series: 'regraft_blind_spots{job="r", instance="2", source="metrics", place="eu"}', values: 3x20 }
      - { series: 'regraft_blind_spots{job="r", instance="1", source="git", place="fleet"}', values: 0x5 3x14 }
      - { series: 'regraft_blind_spots{job="r", instance="1", source="cluster", place="eu"}', values: 0x20 }
    promql_expr_test:
      - expr: count by (source, place) (ALERTS{alertname="RegraftSourceLost", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{source="metrics", place="eu"}', value: 1 }

  - name: a sick member is one alert for each kind of ability, whichever members report it
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x10 }
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="2"}', values: 0+60x10 }
      - { series: 'regraft_member_sick{job="r", instance="1", member="2", ability="cluster"}', values: 0x10 }
      - { series: 'regraft_member_sick{job="r", instance="1", member="3", ability="cluster"}', values: 2x10 }
      - { series: 'regraft_member_sick{job="r", instance="2", member="3", ability="cluster"}', values: 2x10 }
    promql_expr_test:
      - expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RegraftMemberCannotWork", member="3"}', value: 1 }

  - name: a Prometheus that sees only a follower gives no alert
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x10 }
      - { series: 'regraft_raft_leader{job="r", instance="1"}', values: 0x10 }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples: []

  - name: members that have all gone still give alerts, and the targets of other jobs give none
    interval: 1m
    input_series:
      - { series: 'regraft_confirmed_timestamp_seconds{job="r", instance="1"}', values: 0+60x4 stale }
      - { series: 'regraft_raft_leader{job="r", instance="1"}', values: 1x4 stale }
      - { series: 'up{job="r", instance="1"}', values: 1x4 0x30 }
      - { series: 'up{job="other", instance="1"}', values: 0x35 }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="RegraftNoLeader", job="r"}', value: 1 }
          - { labels: '{alertname="RegraftMemberDown", job="r"}', value: 1 }
