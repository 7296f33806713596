# docs/operate/alerts.md describes what each alert means. Scrape each cluster as one job with "titan" in its
# name. Test changes with: promtool test rules alerts.test.yml
# Rules on a whole cluster group by cluster, namespace and job; any other label may differ by node.
groups:
  - name: titan
    rules:
      - alert: TitanNodeDown
        expr: up{job=~".*titan.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannodedown

      - alert: TitanTargetsMissing
        # A target that service discovery drops has no `up` series at all.
        expr: |
          group by (cluster, namespace, job) (last_over_time(up{job=~".*titan.*"}[1d]))
            unless group by (cluster, namespace, job) (up{job=~".*titan.*"})
          or absent_over_time(up{job=~".*titan.*"}[1d]) unless on () titan_build_info
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no target for a Titan cluster."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantargetsmissing

      - alert: TitanNodeNotReady
        expr: titan_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannodenotready

      - alert: TitanNodeRestarting
        expr: changes(titan_process_start_time_seconds[30m]) >= 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps restarting."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannoderestarting

      - alert: TitanNoLeader
        expr: max by (cluster, namespace, job, shard) (titan_shard_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannoleader

      - alert: TitanSplitStuck
        expr: max by (cluster, namespace, job, shard) (titan_shard_splitting) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The split of shard {{ $labels.shard }} is stuck."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titansplitstuck

      - alert: TitanNoMetaLeader
        expr: max by (cluster, namespace, job) (titan_meta_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The meta group has no leader."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannometaleader

      - alert: TitanTransactionsBlocked
        expr: sum by (cluster, namespace, job, deciding_shard) (titan_transactions_blocked) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Keys are locked by transactions that wait for shard {{ $labels.deciding_shard }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantransactionsblocked

      - alert: TitanTransactionConflicts
        expr: |
          sum by (cluster, namespace, job) (rate(titan_transactions_total{result="conflict"}[5m]))
            > sum by (cluster, namespace, job) (rate(titan_transactions_total{result="committed"}[5m]))
            > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Most commits have a conflict."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantransactionconflicts

      - alert: TitanPeerUnreachable
        expr: titan_peer_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanpeerunreachable

      - alert: TitanShardsUnderReplicated
        expr: min by (cluster, namespace, job) (titan_cluster_shards_under_replicated) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Live replicas are missing for {{ $value }} of the shards."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanshardsunderreplicated

      - alert: TitanFrequentElections
        expr: |
          increase(titan_raft_elections_won_total[10m]) > 3
          unless increase(titan_raft_elections_won_total[10m]) - increase(titan_raft_transfers_received_total[10m]) <= 3
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps winning new elections."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanfrequentelections

      - alert: TitanReplicaLagging
        expr: titan_shard_lag_entries > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A replica of shard {{ $labels.shard }} is far behind."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanreplicalagging

      - alert: TitanReplicaDamaged
        expr: titan_replicas_damaged + titan_replicas_divergent + titan_raft_groups_failed > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports a damaged, divergent or stopped replica."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanreplicadamaged

      - alert: TitanCallsFailing
        expr: |
          sum without (method, code) (rate(titan_calls_total{
            code=~"INTERNAL|CORRUPT|READ_FAILED|STORE_FAILED|TIMED_OUT|NO_LEADER|PEER_UNREACHABLE|QUORUM_UNAVAILABLE"
          }[5m])) / sum without (method, code) (rate(titan_calls_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Over 5% of the calls to {{ $labels.instance }} fail."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsfailing

      - alert: TitanCallsSlow
        expr: |
          histogram_quantile(0.99, sum without (method) (rate(titan_call_duration_seconds_bucket{
            method=~"get|put|delete|batch|compareAndSet|increment|txn"
          }[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the calls to {{ $labels.instance }} take more than 500 ms."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsslow

      - alert: TitanCallsThrottled
        expr: rate(titan_calls_refused_total{code=~"OVERLOADED|RATE_LIMITED"}[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses calls as {{ $labels.code }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsthrottled

      - alert: TitanCallsDenied
        expr: rate(titan_calls_refused_total{code=~"UNAUTHENTICATED|PERMISSION_DENIED"}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} denies calls as {{ $labels.code }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsdenied

      - alert: TitanQuotaNearlyUsed
        expr: |
          max by (cluster, namespace, job, keyspace) (titan_keyspace_used_bytes / titan_keyspace_quota_bytes) > 0.9
          or max by (cluster, namespace, job, keyspace) (titan_keyspace_used_keys / titan_keyspace_quota_keys) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has used over 90% of its quota."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanquotanearlyused

      - alert: TitanDiskFilling
        expr: |
          predict_linear(titan_disk_free_bytes[1h], 8 * 3600) < titan_disk_reserve_bytes
          or titan_disk_free_bytes < 2 * titan_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will soon reach its reserve."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskfilling

      - alert: TitanDiskFull
        expr: titan_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its disk is full."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskfull

      - alert: TitanDiskBlocked
        expr: titan_disk_blocked_seconds > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskblocked

      - alert: TitanDiskSlow
        expr: |
          histogram_quantile(0.99, rate(titan_log_write_duration_seconds_bucket[5m])) > 0.25
          or titan_log_pending_write_seconds > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow to sync."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskslow

      - alert: TitanMergesFailing
        expr: increase(titan_merge_failures_total[20m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Merges keep failing on {{ $labels.instance }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmergesfailing

      - alert: TitanKeyMemoryHigh
        expr: titan_key_memory_bytes / titan_key_memory_limit_bytes > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Keys take over 85% of their memory on {{ $labels.instance }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titankeymemoryhigh

      - alert: TitanMemoryPressure
        expr: avg_over_time(titan_memory_throttling[5m]) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Memory pressure on {{ $labels.instance }} is slowing writes."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmemorypressure

      - alert: TitanIndexCompactionBehind
        expr: rate(titan_index_write_stalls_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes keep waiting for the disk index on {{ $labels.instance }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanindexcompactionbehind

      - alert: TitanEventLoopBlocked
        # A long stall is a single sample, so it shows in the sum and not in a quantile.
        expr: |
          rate(titan_event_loop_delay_seconds_sum[5m]) > 0.1
          or histogram_quantile(0.99, rate(titan_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} stalls."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titaneventloopblocked

      - alert: TitanBalancerFailing
        expr: avg_over_time(titan_balancer_failing[10m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The balancer on {{ $labels.instance }} makes no progress."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbalancerfailing

      - alert: TitanShardGrowthBlocked
        expr: >-
          max by (cluster, namespace, job) (titan_cluster_shards_target - titan_cluster_shards) > 0
          and max by (cluster, namespace, job) (changes(titan_cluster_shards[30m])) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The cluster needs more shards, but none is being split."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanshardgrowthblocked

      - alert: TitanHintsNearlyFull
        expr: titan_quorum_hint_bytes / titan_quorum_hint_limit_bytes > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The hints on {{ $labels.instance }} are near their limit."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanhintsnearlyfull

      - alert: TitanHintsUndelivered
        expr: titan_quorum_hints > 0 and rate(titan_quorum_hints_delivered_total[10m]) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver its hints."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanhintsundelivered

      - alert: TitanAntiEntropyStalled
        expr: titan_quorum_comparison_age_seconds > 3600 + 3 * titan_quorum_repair_interval_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot compare its quorum data with all replicas."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanantientropystalled

      - alert: TitanTombstoneCollectionStalled
        expr: titan_quorum_collection_stalled_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot collect tombstones."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantombstonecollectionstalled

      - alert: TitanQuorumRecordsDamaged
        expr: increase(titan_quorum_damaged_records_total[1h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found damaged quorum records."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanquorumrecordsdamaged

      - alert: TitanTooManySiblings
        expr: sum without (method, code) (rate(titan_calls_total{code="TOO_MANY_SIBLINGS"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses writes to keys with too many siblings."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantoomanysiblings

      - alert: TitanClockSkew
        expr: abs(titan_peer_clock_offset_seconds) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanclockskew

      - alert: TitanCertificateExpiring
        expr: titan_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificateexpiring

      - alert: TitanCertificateExpiryImminent
        expr: titan_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in under 2 days."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificateexpiryimminent

      - alert: TitanCertificateReloadFailing
        expr: titan_tls_reload_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its new TLS files."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificatereloadfailing

      - alert: TitanBackupOld
        expr: min by (cluster, namespace, job) (titan_backup_age_seconds) > 26 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last backup is over 26 hours old."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackupold

      - alert: TitanBackupLagging
        expr: min by (cluster, namespace, job, target) (titan_backup_lag_seconds) > 60
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup to {{ $labels.target }} is over a minute behind."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackuplagging

      - alert: TitanBackupGap
        expr: min by (cluster, namespace, job, target) (titan_backup_last_gap_age_seconds) < 3600
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup to {{ $labels.target }} had a gap in the last hour."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackupgap

      - alert: TitanStandbyLagging
        expr: min by (cluster, namespace, job) (titan_standby_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The standby is over a minute behind its primary."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanstandbylagging

      - alert: TitanMixedVersions
        expr: count by (cluster, namespace, job) (count by (cluster, namespace, job, version) (titan_build_info)) > 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The nodes run different releases."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmixedversions
