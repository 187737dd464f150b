# Alert rules for Prometheus. The job that reads /metrics of all nodes of a cluster is named `conuredb`, or begins with it if
# there are several clusters. The annotation `runbook` names a page of the manual, which is installed in
# /usr/share/doc/conuredb.
#
# A critical alert means that requests fail or data is wrong. Clients are expected to continue at another node, so the
# trouble of a minority is only a warning.
groups:
  - name: conuredb
    rules:

      # ---- clients or data are affected ----

      # Service discovery may remove the targets of dead nodes, so the rule remembers a cluster for a day.
      - alert: ConureClusterDown
        expr: >
          count by (job) (count_over_time(up{job=~"conuredb.*"}[1d])) unless on (job) up == 1
          or max by (job, daemon) (conure_daemon_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ with $labels.daemon }}{{ . }} responds on no node{{ else }}Prometheus reaches no node{{ end }} of {{ $labels.job }}'
          runbook: deploy/docs/backup-restore.md#quorum-loss

      - alert: ConureNoLeader
        expr: conure_raft_has_leader == 0 unless on (job) conure_raft_has_leader == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'neither {{ $labels.instance }} nor another node knows a leader: writes fail'
          runbook: deploy/docs/backup-restore.md#quorum-loss

      # Followers with a full disk still append to their logs, so one voter with space keeps the cluster writable.
      # When a quorum has also used up its logs, ConureRequestsFail fires.
      - alert: ConureDiskFull
        expr: >
          conure_store_healthy == 0
          unless on (job) (conure_store_healthy == 1 unless conure_raft_is_voter == 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is full or its data is damaged, and no other voter can store writes'
          runbook: deploy/docs/troubleshooting.md#disk-full

      # `for` is longer than the range, so one burst of errors, as in a failover, does not suffice.
      # A call that is sent away usually succeeds at another node, unless nearly all are.
      # Writes also count by themselves, because reads may outnumber them. The last term is for rare writes.
      - alert: ConureRequestsFail
        expr: >
          sum by (job, api) (rate(conure_client_requests_total{outcome="failed"}[2m]))
          / sum by (job, api) (rate(conure_client_requests_total{outcome!="sent_away"}[2m])) > 0.05
          or sum by (job, api) (rate(conure_client_requests_total{outcome="sent_away"}[2m]))
          / sum by (job, api) (rate(conure_client_requests_total[2m])) > 0.9
          or sum by (job, api) (rate(conure_client_writes_total{outcome="failed"}[2m]))
          / sum by (job, api) (rate(conure_client_writes_total[2m])) > 0.05
          or (sum by (job, api) (increase(conure_client_writes_total{outcome="failed"}[15m])) > 1.5)
          / sum by (job, api) (increase(conure_client_writes_total[15m])) >= 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the writes, or of all requests, to the {{ $labels.api }} API of {{ $labels.job }} fail'
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      - alert: ConureQuotaReached
        expr: conure_store_quota_used_bytes >= conure_store_quota_bytes
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has reached its quota, so new keys are refused'
          runbook: deploy/docs/production.md#when-the-quota-is-reached

      - alert: ConureDataDiffers
        expr: conure_raft_state_hash_mismatch_index > 0
        labels: {severity: critical}
        annotations:
          summary: 'the data of {{ $labels.instance }} differs from that of other members: do not restore or recover from it'
          runbook: deploy/docs/troubleshooting.md#members-with-different-data

      # ---- requests are slow, or the next failure may affect clients ----

      - alert: ConureRequestsSlow
        expr: >
          histogram_quantile(0.99, sum by (job, le) (rate(conure_http_request_duration_seconds_bucket{
          path=~"/kv.*|/txn|/etcdserverpb.KV/(Range|Put|DeleteRange|Txn)"}[2m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'p99 latency is {{ $value | humanizeDuration }}'
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      - alert: ConureDiskSlow
        expr: histogram_quantile(0.99, rate(conure_raft_log_sync_duration_seconds_bucket[2m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'p99 of fsync on {{ $labels.instance }} is {{ $value | humanizeDuration }}'
          runbook: deploy/docs/troubleshooting.md#slow-disk

      # One alert for the node, because its conditions may alternate. The quota and the daemons have their own alerts.
      - alert: ConureNodeDegraded
        expr: >
          max by (job, instance) (conure_node_condition{condition!="quota_reached"}) == 1
          unless on (job, instance) conure_daemon_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} is degraded:{{ range printf "conure_node_condition{job=%q,instance=%q} == 1"
            $labels.job $labels.instance | query | sortByLabel "condition" }} {{ .Labels.condition }}{{ end }}
          runbook: deploy/docs/monitoring.md#degraded-nodes

      - alert: ConureNodeDown
        expr: up{job=~"conuredb.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} does not respond{{ with printf "conure_raft_snapshot_received_bytes{job=%q} > 0" $labels.job | query }}.
            If it is {{ . | first | label "receiver" }}, keep it running: a new node refuses scrapes until it has its snapshot{{ end }}
          runbook: deploy/docs/troubleshooting.md#unreachable-member

      - alert: ConureTargetsMissing
        expr: >
          max by (job) (sum by (job, instance) (conure_raft_members)) > count by (job) (up)
          or absent_over_time(up{job=~"conuredb.*"}[1d])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus lacks a target for {{ with $labels.job }}a member of {{ . }}{{ else }}any job named conuredb{{ end }}'
          runbook: deploy/docs/monitoring.md#prometheus-and-grafana

      # If a node is down, ConureNodeDown says so.
      - alert: ConureMemberUnreachable
        expr: conure_raft_peer_connected == 0 unless on (job) up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $labels.peer }}'
          runbook: deploy/docs/troubleshooting.md#unreachable-member

      - alert: ConureNodeBehind
        expr: >
          max by (job) (conure_raft_commit_index) - on (job) group_right ()
          conure_raft_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has yet to apply {{ $value }} changes'
          runbook: deploy/docs/troubleshooting.md#errors-or-high-latency

      - alert: ConureDaemonDown
        expr: conure_daemon_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.daemon }} of {{ $labels.instance }} does not respond'
          runbook: deploy/docs/troubleshooting.md#daemon-down

      - alert: ConureDaemonRestarts
        expr: increase(conure_daemon_restarts_total[10m]) > 2
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.daemon }} of {{ $labels.instance }} is in a crash loop'
          runbook: deploy/docs/troubleshooting.md#daemon-down

      - alert: ConureDiskAlmostFull
        expr: conure_disk_free_bytes < 2 * 1024 ^ 3 or conure_disk_free_bytes / conure_disk_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is almost full'
          runbook: deploy/docs/troubleshooting.md#disk-full

      - alert: ConureQuotaAlmostReached
        expr: conure_store_quota_used_bytes / conure_store_quota_bytes >= 0.8 < 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota'
          runbook: deploy/docs/production.md#when-the-quota-is-reached

      - alert: ConureQuotaDiffers
        expr: max by (job) (conure_store_quota_bytes) != min by (job) (conure_store_quota_bytes)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the nodes of {{ $labels.job }} have different quotas, so a failover changes the limit'
          runbook: deploy/docs/production.md#quota

      # A full disk has its own alerts, and another remedy.
      - alert: ConureHistoryDropped
        expr: increase(conure_store_history_dropped_bytes_total[10m]) > 0 unless conure_store_healthy == 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} drops revisions that etcd clients have not compacted'
          runbook: deploy/docs/troubleshooting.md#history-dropped

      - alert: ConureRepaired
        expr: conure_repairs > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has found damaged files, and begun {{ $value }} repairs: check its disk'
          runbook: deploy/docs/troubleshooting.md#repair

      - alert: ConureBackupIncomplete
        expr: conure_backup_healthy == 0 or time() - conure_backup_timestamp_seconds > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the continuous backup of {{ $labels.instance }} lacks the latest changes'
          runbook: deploy/docs/backup-restore.md#point-in-time-recovery

      - alert: ConureCertificateExpires
        expr: conure_certificate_expires_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          runbook: deploy/docs/security.md#tls

      - alert: ConureClientCertificateExpires
        expr: conure_client_certificate_expires_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of a client of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          runbook: deploy/docs/security.md#client-certificates
