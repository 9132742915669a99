# Prometheus alert rules for one Shoal cluster, scraped as the job "shoal". See docs/operating/monitoring.md.
groups:
  - name: shoal
    rules:
      - alert: ShoalDown
        expr: absent(up{job="shoal"} == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape any peer.
          description: Check the peers with `shoal status`, then the scrape token and CA.

      - alert: ShoalNoQuorum
        expr: max by (job) (shoal_has_quorum{job="shoal"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no quorum and refuses writes.
          description: Bring the missing voters back, or run `shoal recover` if they are gone for good.

      - alert: ShoalNoFailureTolerance
        expr: shoal_failures_survived{job="shoal"} == 0 and shoal_is_leader{job="shoal"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One more failure can stop writes.
          description: Run `shoal status`. Bring the missing peer back, or join another machine.

      - alert: ShoalMembersUnreachable
        expr: |
          sum by (job) (shoal_members{job="shoal", liveness="dead"} and on (instance) shoal_is_leader{job="shoal"} == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The leader cannot reach {{ $value }} of the members.
          description: Start their peers, or remove them with `shoal leave`.

      - alert: ShoalPeerIsolated
        expr: shoal_has_quorum{job="shoal"} == 0 and on (job) shoal_has_quorum{job="shoal"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is cut off from the quorum.'
          description: Check its network and firewall.

      - alert: ShoalFrequentElections
        expr: max by (job) (changes(shoal_log_term{job="shoal"}[15m])) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: There were more than 3 elections in 15 minutes.
          description: Check the voters for packet loss, slow disks and CPU starvation.

      - alert: ShoalPeerBehind
        expr: |
          shoal_log_applied_index{job="shoal"} < on (job) group_left max by (job) (shoal_log_commit_index{job="shoal"} offset 2m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is more than 2 minutes behind the log.'
          description: Check its log, disk and network.

      - alert: ShoalApiErrors
        expr: |
          sum by (job) (rate(apiserver_request_total{job="shoal", code=~"5.."}[5m]))
          / sum by (job) (rate(apiserver_request_total{job="shoal"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 5% of API requests fail.
          description: Check `shoal status`, admission webhooks and aggregated APIs.

      - alert: ShoalSlowWrites
        expr: |
          histogram_quantile(0.99, sum by (job, le) (
          rate(apiserver_request_duration_seconds_bucket{job="shoal", verb=~"POST|PUT|PATCH|APPLY|DELETE"}[5m])
          )) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 1% of writes take over a second.
          description: Check the disks of the voters, and admission webhooks.

      - alert: ShoalPodsUnschedulable
        expr: max by (job) (max_over_time(scheduler_pending_pods{job="shoal", queue="unschedulable"}[2m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Some pods fit on no node.
          description: See `kubectl get events -A --field-selector reason=FailedScheduling`.

      - alert: ShoalControllerBacklog
        expr: max by (job, name) (workqueue_depth{job="shoal"}) > 100
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.name }} controller has over 100 objects queued.
          description: Check the CPU of the leader, and the events of these objects.

      - alert: ShoalFileDescriptorsLow
        expr: process_open_fds{job="shoal"} / process_max_fds{job="shoal"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses over 80% of its file descriptors.'
          description: Raise the limit, or find the client that holds the connections.

      - alert: ShoalCaExpiring
        expr: min by (job) (shoal_ca_expiration_timestamp_seconds{job="shoal"}) - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The CA expires within 30 days.
          description: Run `shoal certs rotate`.

      - alert: ShoalBackupOverdue
        expr: |
          time() - shoal_backup_last_success_timestamp_seconds{job="shoal"}
          > 2 * shoal_backup_interval_seconds{job="shoal"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has missed two scheduled backups.'
          description: '`shoal status` says why.'

      - alert: ShoalBackupFailed
        expr: shoal_backup_failing{job="shoal"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The last scheduled backup failed or is incomplete.
          description: '`shoal status` says why.'
