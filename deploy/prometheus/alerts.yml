# docs/operating.md says what each alert means. Scrape each cluster as one job with "titan" in its
# name. Test changes with: promtool test rules alerts.test.yml
groups:
  - name: titan
    rules:
      - alert: TitanNodeDown
        expr: up{job=~".*titan.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titannodedown

      - alert: TitanNodeNotReady
        expr: titan_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titannodenotready

      - alert: TitanNoLeader
        expr: max without (instance, pod) (titan_shard_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titannoleader

      - alert: TitanNoMetaLeader
        expr: max without (instance, pod) (titan_meta_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The meta group has no leader."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titannometaleader

      - alert: TitanPeerUnreachable
        expr: titan_peer_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanpeerunreachable

      - alert: TitanFrequentElections
        expr: increase(titan_raft_elections_won_total[10m]) > 3
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps winning new elections."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanfrequentelections

      - alert: TitanReplicaLagging
        expr: titan_shard_lag_entries > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A replica of shard {{ $labels.shard }} is far behind."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanreplicalagging

      - alert: TitanReplicaDamaged
        expr: titan_replicas_damaged + titan_replicas_divergent + titan_raft_groups_failed > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports a damaged, divergent or stopped replica."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanreplicadamaged

      - alert: TitanCallsFailing
        expr: |
          sum without (method, code) (rate(titan_calls_total{
            code=~"INTERNAL|CORRUPT|READ_FAILED|STORE_FAILED|TIMED_OUT|NO_LEADER|PEER_UNREACHABLE"
          }[5m])) / sum without (method, code) (rate(titan_calls_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Over 5% of the calls to {{ $labels.instance }} fail."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancallsfailing

      - alert: TitanCallsSlow
        expr: |
          histogram_quantile(0.99, sum without (method) (rate(titan_call_duration_seconds_bucket{
            method=~"get|put|delete|batch|compareAndSet|increment|txn"
          }[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the calls to {{ $labels.instance }} take more than 500 ms."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancallsslow

      - alert: TitanCallsThrottled
        expr: rate(titan_calls_refused_total{code=~"OVERLOADED|RATE_LIMITED"}[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses calls as {{ $labels.code }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancallsthrottled

      - alert: TitanCallsDenied
        expr: rate(titan_calls_refused_total{code=~"UNAUTHENTICATED|PERMISSION_DENIED"}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} denies calls as {{ $labels.code }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancallsdenied

      - alert: TitanQuotaNearlyUsed
        expr: |
          max without (instance, pod) (titan_keyspace_used_bytes / titan_keyspace_quota_bytes) > 0.9
          or max without (instance, pod) (titan_keyspace_used_keys / titan_keyspace_quota_keys) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has used over 90% of its quota."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanquotanearlyused

      - alert: TitanDiskFilling
        expr: |
          predict_linear(titan_disk_free_bytes[1h], 8 * 3600) < titan_disk_reserve_bytes
          or titan_disk_free_bytes < 2 * titan_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will soon reach its reserve."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titandiskfilling

      - alert: TitanDiskFull
        expr: titan_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its disk is full."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titandiskfull

      - alert: TitanDiskSlow
        expr: |
          histogram_quantile(0.99, rate(titan_log_write_duration_seconds_bucket[5m])) > 0.25
          or titan_log_pending_write_seconds > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow to sync."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titandiskslow

      - alert: TitanMergesFailing
        expr: increase(titan_merge_failures_total[20m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Merges keep failing on {{ $labels.instance }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanmergesfailing

      - alert: TitanKeyMemoryHigh
        expr: titan_key_memory_bytes / titan_key_memory_limit_bytes > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Keys take over 85% of their memory on {{ $labels.instance }}."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titankeymemoryhigh

      - alert: TitanEventLoopBlocked
        expr: histogram_quantile(0.99, rate(titan_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} stalls."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titaneventloopblocked

      - alert: TitanBalancerFailing
        expr: avg_over_time(titan_balancer_failing[10m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The balancer on {{ $labels.instance }} makes no progress."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanbalancerfailing

      - alert: TitanClockSkew
        expr: abs(titan_peer_clock_offset_seconds) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanclockskew

      - alert: TitanCertificateExpiring
        expr: titan_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancertificateexpiring

      - alert: TitanCertificateExpiryImminent
        expr: titan_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in under 2 days."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancertificateexpiryimminent

      - alert: TitanCertificateReloadFailing
        expr: titan_tls_reload_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its new TLS files."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titancertificatereloadfailing

      - alert: TitanMixedVersions
        expr: count without (version) (count without (instance, pod) (titan_build_info)) > 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The nodes run different releases."
          runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operating.md#titanmixedversions
