# Alert rules for Prometheus. docs/run/troubleshooting.md#what-to-alert-on explains them; rules.test.yaml tests them.
#
# Each member reports the whole replicated state, so the rules join the members of one `job` into one alert.
groups:
  - name: regraft
    rules:
      # A member without a majority keeps reporting old states. The rules about applications leave it out.
      - record: regraft:member_current
        expr: timestamp(regraft_confirmed_timestamp_seconds) - regraft_confirmed_timestamp_seconds < 60

      - alert: RegraftApplicationEscalated
        expr: max by (job, application) (regraft_application_escalated and on (job, instance) regraft:member_current)
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.application }} needs a person"
          description: An incident escalated, and the application is not healthy yet.
          runbook: Read `regraft describe incident ID`, and commit a fix. See docs/run/troubleshooting.md#incidents.

      - alert: RegraftProposalWaits
        expr: |
          max by (job, application) (regraft_application_incident{phase="Proposed"} and on (job, instance) regraft:member_current)
        labels: { severity: critical }
        annotations:
          summary: A repair of {{ $labels.application }} waits for approval
          description: regraft has proposed a repair. The fault stays until a person decides.
          runbook: Read `regraft describe incident ID`, then merge, approve or veto. See docs/heal/policies.md#approvals.

      - alert: RegraftApplicationDegraded
        expr: |
          max by (job, application, cluster) (
            regraft_application_health_status{status="Degraded"} and on (job, instance) regraft:member_current
          )
        # regraft repairs most bad releases sooner.
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.application }} is broken in {{ $labels.cluster }}"
          description: The application has been Degraded for 15 minutes.
          runbook: "`regraft describe application {{ $labels.application }}` names the object. See docs/run/troubleshooting.md#incidents."

      - alert: RegraftApplicationNotSynced
        expr: |
          max by (job, application, cluster) (
            regraft_application_sync_status{status=~"Blocked|Unreachable"} and on (job, instance) regraft:member_current
          )
          unless on (job, cluster) max by (job, cluster) (regraft_cluster_ready) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: regraft cannot sync {{ $labels.application }} in {{ $labels.cluster }}
          description: The application has been Blocked or Unreachable for 15 minutes, and its cluster is not lost.
          runbook: "`regraft describe application {{ $labels.application }}` gives the reason. See docs/run/troubleshooting.md#clusters."

      - alert: RegraftIncidentOpen
        expr: |
          max by (job, application) (
            regraft_application_incident{phase!="Proposed"} and on (job, instance) regraft:member_current
          )
        for: 2h
        labels: { severity: info }
        annotations:
          summary: An incident of {{ $labels.application }} is still open
          description: The application has had an open incident for two hours. A silence can keep it open for a week.
          runbook: "`regraft describe incident ID` shows what it waits for. See docs/run/troubleshooting.md#incidents."

      - alert: RegraftSourceLost
        expr: max by (job, source, place) (regraft_blind_spots and on (job, instance) regraft:member_current) > 0
        for: 8m
        labels: { severity: critical }
        annotations:
          summary: regraft has lost the source {{ $labels.source }}/{{ $labels.place }}
          description: The source has given no evidence for eight minutes. regraft may miss failures, and gates stay pending.
          runbook: "`regraft doctor` gives the cause and the next step. See docs/deploy/releases.md#when-regraft-cannot-see."

      - alert: RegraftClusterLost
        expr: max by (job, cluster) (regraft_cluster_ready) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: regraft cannot reach {{ $labels.cluster }}
          description: No member has had a connection for five minutes. regraft applies and repairs nothing there.
          runbook: "`regraft describe cluster {{ $labels.cluster }}` gives the reason. See docs/run/troubleshooting.md#clusters."

      - alert: RegraftRepositoryUnreadable
        expr: min by (job, repository) (regraft_repository_readable) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: regraft cannot read {{ $labels.repository }}
          description: A member has failed to read the repository for ten minutes. The last head stays applied.
          runbook: "`regraft status` gives the reason and the next step. See docs/run/troubleshooting.md#repositories."

      - alert: RegraftConfigurationInvalid
        expr: min by (job, repository) (regraft_configuration_valid and on (job, instance) regraft:member_current) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The configuration in {{ $labels.repository }} is invalid
          description: regraft uses the last valid configuration, and does not heal.
          runbook: Run `regraft validate` in a working copy, and commit a fix. See docs/run/troubleshooting.md#repositories.

      - alert: RegraftAlertmanagerUnreachable
        expr: min by (job, alertmanager) (regraft_alertmanager_reachable) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: regraft cannot read the silences of {{ $labels.alertmanager }}
          description: A member has had no answer for five minutes. By default, it repairs nothing meanwhile.
          runbook: Search the log for `silences cannot be read`. See docs/integrate/notifications.md#when-alertmanager-does-not-answer.

      - alert: RegraftNotificationsDelayed
        expr: max by (job, receiver) (regraft_notifications_due) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Messages to {{ $labels.receiver }} do not arrive
          description: Messages have waited for ten minutes. regraft keeps retrying.
          runbook: The log of the leader gives the reason. See docs/integrate/notifications.md#when-a-receiver-fails.

      - alert: RegraftForgeFails
        expr: max by (job, repository, work) (regraft_forge_failing) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The forge of {{ $labels.repository }} fails for {{ $labels.work }}
          description: Calls have failed for 15 minutes. Proposals still reach their branches, and you can approve them.
          runbook: Search the log of the leader for `requests to the Git host are failing`. See docs/integrate/forges.md#when-a-forge-fails.

      # This rule and the next take a job for regraft's if it had regraft's metrics in the last six hours.
      # A current member has a leader, even if that one runs in a cluster with another Prometheus.
      - alert: RegraftNoLeader
        expr: group by (job) (last_over_time(regraft_raft_leader[6h])) unless on (job) regraft:member_current
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: regraft has no leader
          description: No member has led for two minutes. regraft applies, repairs and reports nothing.
          runbook: Start the missing members, or repair their network. See docs/run/troubleshooting.md#a-lost-quorum.

      - alert: RegraftMemberDown
        expr: up == 0 and on (job) last_over_time(regraft_raft_leader[6h])
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The member {{ $labels.instance }} is down
          description: Prometheus has not reached its metrics for five minutes.
          runbook: Read its log and its exit code. See docs/run/troubleshooting.md#a-member-that-does-not-start.

      - alert: RegraftMemberCannotWork
        expr: max by (job, member, ability) (regraft_member_sick and on (job, instance) regraft:member_current) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.member }} cannot do what its peers can ({{ $labels.ability }})
          description: The member runs, but has been sick for five minutes. Other members do the affected work.
          runbook: "`regraft get members` gives the reason and the next step. See docs/run/troubleshooting.md#what-pages-a-person."

      - alert: RegraftMemberWithoutMajority
        expr: regraft_confirmed_timestamp_seconds unless on (job, instance) regraft:member_current
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The member {{ $labels.instance }} has no majority
          description: The member runs, but cannot reach a leader. It applies and repairs nothing.
          runbook: Compare `regraft get members --stale` on each member. See docs/run/troubleshooting.md#a-lost-quorum.

      # The metric is 0 on a member without TLS.
      - alert: RegraftCertificateExpires
        expr: (regraft_certificate_expiration_timestamp_seconds > 0) - time() < 21 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within three weeks
          description: Members refuse each other once it has expired.
          runbook: Renew it. See docs/run/operations.md#certificates.
