# Alert rules for Prometheus. The job that reads /metrics of all nodes of a cluster is named `conuredb`, or begins with it if
# there are several clusters. The annotation `runbook` names a page of the manual, which is installed in
# /usr/share/doc/conuredb. `section` is its former heading in deploy/OPERATING.md.
groups:
  - name: conuredb
    rules:

      # ---- clients are affected ----

      - alert: ConureNoLeader
        expr: conure_raft_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} knows no leader: writes fail there'
          section: Most nodes are lost
          runbook: deploy/docs/quorum-loss.md

      - alert: ConureDiskFull
        expr: conure_store_healthy == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} stores nothing: its disk is full, or its data is damaged'
          section: If the disk is full
          runbook: deploy/docs/troubleshooting.md#disk-full

      - alert: ConureRequestsFail
        expr: >
          sum by (job) (rate(conure_http_requests_total{code=~"5.."}[2m]))
          / sum by (job) (rate(conure_http_requests_total[2m])) > 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of all requests fail'
          section: If requests fail or are slow
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      - alert: ConureRequestsSlow
        expr: >
          histogram_quantile(0.99, sum by (job, le) (rate(
          conure_http_request_duration_seconds_bucket{path=~"/kv.*|/txn"}[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'p99 latency is {{ $value | humanizeDuration }}'
          section: If requests fail or are slow
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      # ---- the next failure may affect clients ----

      - alert: ConureNodeDown
        expr: up{job=~"conuredb.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not respond'
          section: If a member cannot be reached
          runbook: deploy/docs/troubleshooting.md#unreachable-member

      # If a node is down, ConureNodeDown says so.
      - alert: ConureMemberUnreachable
        expr: conure_raft_peer_connected == 0 unless on (job) up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $labels.peer }}'
          section: If a member cannot be reached
          runbook: deploy/docs/troubleshooting.md#unreachable-member

      - alert: ConureNodeBehind
        expr: >
          max by (job) (conure_raft_commit_index) - on (job) group_right ()
          conure_raft_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has yet to apply {{ $value }} changes'
          section: If requests fail or are slow
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      - alert: ConureDaemonDown
        expr: conure_daemon_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.daemon }} of {{ $labels.instance }} does not respond'
          section: If a daemon does not run
          runbook: deploy/docs/troubleshooting.md#daemon-down

      - alert: ConureDaemonRestarts
        expr: increase(conure_daemon_restarts_total[10m]) > 2
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.daemon }} of {{ $labels.instance }} is in a crash loop'
          section: If a daemon does not run
          runbook: deploy/docs/troubleshooting.md#daemon-down

      - alert: ConureDiskAlmostFull
        expr: conure_disk_free_bytes < 2 * 1024 ^ 3 or conure_disk_free_bytes / conure_disk_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is almost full'
          section: If the disk is full
          runbook: deploy/docs/troubleshooting.md#disk-full

      - alert: ConureQuotaAlmostReached
        expr: conure_store_quota_used_bytes / conure_store_quota_bytes >= 0.8 < 1
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota'
          section: If the quota is reached
          runbook: deploy/docs/quota.md#when-the-quota-is-reached

      - alert: ConureQuotaReached
        expr: conure_store_quota_used_bytes >= conure_store_quota_bytes
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has reached its quota, so new keys are refused'
          section: If the quota is reached
          runbook: deploy/docs/quota.md#when-the-quota-is-reached

      - alert: ConureQuotaDiffers
        expr: max by (job) (conure_store_quota_bytes) != min by (job) (conure_store_quota_bytes)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the nodes of {{ $labels.job }} have different quotas, so a failover changes the limit'
          section: If the quota is reached
          runbook: deploy/docs/quota.md#set-a-quota

      - alert: ConureHistoryDropped
        expr: increase(conure_store_history_dropped_bytes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} drops revisions that etcd clients have not compacted'
          section: If history is dropped
          runbook: deploy/docs/troubleshooting.md#history-dropped

      - alert: ConureDataDiffers
        expr: conure_raft_state_hash_mismatch_index > 0
        labels: {severity: critical}
        annotations:
          summary: 'the data of {{ $labels.instance }} differs from that of other members: do not restore or recover from it'
          section: Replace a machine or a disk
          runbook: deploy/docs/damage.md#members-with-different-data

      - alert: ConureRepaired
        expr: conure_repairs > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has found damaged files, and begun {{ $value }} repairs: check its disk'
          section: Damaged files
          runbook: deploy/docs/damage.md#repair

      - alert: ConureBackupIncomplete
        expr: conure_backup_healthy == 0 or time() - conure_backup_timestamp_seconds > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the continuous backup of {{ $labels.instance }} lacks the latest changes'
          section: Restore an earlier moment
          runbook: deploy/docs/point-in-time.md

      - alert: ConureCertificateExpires
        expr: conure_certificate_expires_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          section: Encryption
          runbook: deploy/docs/tls.md

      - alert: ConureClientCertificateExpires
        expr: conure_client_certificate_expires_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of a client of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          section: Client certificates
          runbook: deploy/docs/rotation.md#client-certificates
