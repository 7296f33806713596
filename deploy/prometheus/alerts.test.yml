# Each alert fires for the job "titan", and stays quiet for the job "titan-healthy".
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="titan-healthy", instance="n1"}
        values: 1+0x90
      - series: up{job="titan", instance="n1"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanNodeDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 does not answer scrapes.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannodedown

  - interval: 1m
    input_series:
      - series: titan_ready{job="titan-healthy", instance="n1"}
        values: 1+0x90
      - series: titan_ready{job="titan", instance="n1"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanNodeNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 runs but is not ready.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannodenotready

  - interval: 1m
    input_series:
      - series: titan_shard_has_leader{job="titan-healthy", instance="n1", shard="3"}
        values: 1+0x90
      - series: titan_shard_has_leader{job="titan-healthy", instance="n2", zone="b", shard="3"}
        values: 0+0x90
      - series: titan_shard_has_leader{job="titan", instance="n1", shard="3"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanNoLeader
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, shard: "3" }
            exp_annotations:
              summary: Shard 3 has no leader.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannoleader

  - interval: 1m
    input_series:
      - series: titan_meta_has_leader{job="titan-healthy", instance="n1"}
        values: 1+0x90
      - series: titan_meta_has_leader{job="titan-healthy", instance="n2", zone="b"}
        values: 0+0x90
      - series: titan_meta_has_leader{job="titan", instance="n1"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanNoMetaLeader
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan }
            exp_annotations:
              summary: The meta group has no leader.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannometaleader

  - interval: 1m
    input_series:
      - series: titan_peer_up{job="titan-healthy", instance="n1", peer="n2"}
        values: 1+0x90
      - series: titan_peer_up{job="titan", instance="n1", peer="n2"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanPeerUnreachable
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, peer: n2 }
            exp_annotations:
              summary: n1 cannot reach n2.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanpeerunreachable

  - interval: 1m
    input_series:
      - series: titan_cluster_shards_under_replicated{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_cluster_shards_under_replicated{job="titan-healthy", instance="n2"}
        values: 4+0x90
      - series: titan_cluster_shards_under_replicated{job="titan", instance="n1"}
        values: 7+0x90
    alert_rule_test:
      - alertname: TitanShardsUnderReplicated
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: Live replicas are missing for 7 of the shards.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanshardsunderreplicated

  - interval: 1m
    input_series:
      - series: titan_raft_elections_won_total{job="titan-healthy", instance="n1"}
        values: 32+0x90
      - series: titan_raft_elections_won_total{job="titan-healthy", instance="n2"}
        values: 0+2x90
      - series: titan_raft_transfers_received_total{job="titan-healthy", instance="n2"}
        values: 0+2x90
      - series: titan_raft_elections_won_total{job="titan", instance="n1"}
        values: 0+1x90
    alert_rule_test:
      - alertname: TitanFrequentElections
        eval_time: 26m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 keeps winning new elections.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanfrequentelections

  - interval: 1m
    input_series:
      - series: titan_shard_lag_entries{job="titan-healthy", instance="n1", shard="3"}
        values: 500+0x90
      - series: titan_shard_lag_entries{job="titan", instance="n1", shard="3"}
        values: 20000+0x90
    alert_rule_test:
      - alertname: TitanReplicaLagging
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, shard: "3" }
            exp_annotations:
              summary: A replica of shard 3 is far behind.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanreplicalagging

  - interval: 1m
    input_series:
      - series: titan_replicas_damaged{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_replicas_divergent{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_raft_groups_failed{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_replicas_damaged{job="titan", instance="n1"}
        values: 1+0x90
      - series: titan_replicas_divergent{job="titan", instance="n1"}
        values: 0+0x90
      - series: titan_raft_groups_failed{job="titan", instance="n1"}
        values: 0+0x90
    alert_rule_test:
      - alertname: TitanReplicaDamaged
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 reports a damaged, divergent or stopped replica.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanreplicadamaged

  - interval: 1m
    input_series:
      - series: titan_calls_total{job="titan-healthy", instance="n1", code="OK"}
        values: 0+100x90
      - series: titan_calls_total{job="titan-healthy", instance="n1", code="KEY_EMPTY"}
        values: 0+50x90
      - series: titan_calls_total{job="titan-healthy", instance="n1", code="TIMED_OUT"}
        values: 0+1x90
      - series: titan_calls_total{job="titan", instance="n1", code="OK"}
        values: 0+100x90
      - series: titan_calls_total{job="titan", instance="n1", code="KEY_EMPTY"}
        values: 0+0x90
      - series: titan_calls_total{job="titan", instance="n1", code="TIMED_OUT"}
        values: 0+10x90
    alert_rule_test:
      - alertname: TitanCallsFailing
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1 }
            exp_annotations:
              summary: Over 5% of the calls to n1 fail.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsfailing

  - interval: 1m
    input_series:
      - series: titan_call_duration_seconds_bucket{job="titan-healthy", instance="n1", method="put", le="0.5"}
        values: 0+600x90
      - series: titan_call_duration_seconds_bucket{job="titan-healthy", instance="n1", method="put", le="1"}
        values: 0+600x90
      - series: titan_call_duration_seconds_bucket{job="titan-healthy", instance="n1", method="put", le="+Inf"}
        values: 0+600x90
      - series: titan_call_duration_seconds_bucket{job="titan", instance="n1", method="put", le="0.5"}
        values: 0+0x90
      - series: titan_call_duration_seconds_bucket{job="titan", instance="n1", method="put", le="1"}
        values: 0+600x90
      - series: titan_call_duration_seconds_bucket{job="titan", instance="n1", method="put", le="+Inf"}
        values: 0+600x90
    alert_rule_test:
      - alertname: TitanCallsSlow
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: Over 1% of the calls to n1 take more than 500 ms.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsslow

  - interval: 1m
    input_series:
      - series: titan_calls_refused_total{job="titan-healthy", instance="n1", code="OVERLOADED"}
        values: 0+6x90
      - series: titan_calls_refused_total{job="titan", instance="n1", code="OVERLOADED"}
        values: 0+600x90
    alert_rule_test:
      - alertname: TitanCallsThrottled
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, code: OVERLOADED }
            exp_annotations:
              summary: n1 refuses calls as OVERLOADED.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsthrottled

  - interval: 1m
    input_series:
      - series: titan_calls_refused_total{job="titan-healthy", instance="n1", code="UNAUTHENTICATED"}
        values: 0+1x90
      - series: titan_calls_refused_total{job="titan", instance="n1", code="UNAUTHENTICATED"}
        values: 0+60x90
    alert_rule_test:
      - alertname: TitanCallsDenied
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, code: UNAUTHENTICATED }
            exp_annotations:
              summary: n1 denies calls as UNAUTHENTICATED.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancallsdenied

  - interval: 1m
    input_series:
      - series: titan_keyspace_used_keys{job="titan-healthy", instance="n1", keyspace="app"}
        values: 80+0x90
      - series: titan_keyspace_quota_keys{job="titan-healthy", instance="n1", keyspace="app"}
        values: 100+0x90
      - series: titan_keyspace_used_keys{job="titan", instance="n1", zone="a", keyspace="app"}
        values: 95+0x90
      - series: titan_keyspace_quota_keys{job="titan", instance="n1", zone="a", keyspace="app"}
        values: 100+0x90
    alert_rule_test:
      - alertname: TitanQuotaNearlyUsed
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, keyspace: app }
            exp_annotations:
              summary: Keyspace app has used over 90% of its quota.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanquotanearlyused

  - interval: 1m
    input_series:
      - series: titan_disk_free_bytes{job="titan-healthy", instance="n1"}
        values: 9000-1x90
      - series: titan_disk_reserve_bytes{job="titan-healthy", instance="n1"}
        values: 100+0x90
      - series: titan_disk_free_bytes{job="titan", instance="n1"}
        values: 9000-50x90
      - series: titan_disk_reserve_bytes{job="titan", instance="n1"}
        values: 100+0x90
    alert_rule_test:
      - alertname: TitanDiskFilling
        eval_time: 36m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The disk of n1 will soon reach its reserve.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskfilling

  - interval: 1m
    input_series:
      - series: titan_process_start_time_seconds{job="titan-healthy", instance="n1"}
        values: 100+0x3 400+0x86
      - series: titan_process_start_time_seconds{job="titan", instance="n1"}
        values: 100+60x90
    alert_rule_test:
      - alertname: TitanNodeRestarting
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 keeps restarting.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titannoderestarting

  - interval: 1m
    input_series:
      - series: titan_disk_blocked_seconds{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_disk_blocked_seconds{job="titan", instance="n1"}
        values: 5+60x90
    alert_rule_test:
      - alertname: TitanDiskBlocked
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 cannot write to its disk.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskblocked

  - interval: 1m
    input_series:
      - series: titan_disk_full{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_disk_full{job="titan", instance="n1"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanDiskFull
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 refuses writes because its disk is full.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskfull

  - interval: 1m
    input_series:
      - series: titan_log_write_duration_seconds_bucket{job="titan-healthy", instance="n1", le="0.25"}
        values: 0+600x90
      - series: titan_log_write_duration_seconds_bucket{job="titan-healthy", instance="n1", le="0.5"}
        values: 0+600x90
      - series: titan_log_write_duration_seconds_bucket{job="titan-healthy", instance="n1", le="+Inf"}
        values: 0+600x90
      - series: titan_log_write_duration_seconds_bucket{job="titan", instance="n1", le="0.25"}
        values: 0+0x90
      - series: titan_log_write_duration_seconds_bucket{job="titan", instance="n1", le="0.5"}
        values: 0+600x90
      - series: titan_log_write_duration_seconds_bucket{job="titan", instance="n1", le="+Inf"}
        values: 0+600x90
    alert_rule_test:
      - alertname: TitanDiskSlow
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The disk of n1 is slow to sync.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titandiskslow

  - interval: 1m
    input_series:
      - series: titan_merge_failures_total{job="titan-healthy", instance="n1"}
        values: 1+0x90
      - series: titan_merge_failures_total{job="titan", instance="n1"}
        values: 0+1x90
    alert_rule_test:
      - alertname: TitanMergesFailing
        eval_time: 36m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: Merges keep failing on n1.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmergesfailing

  - interval: 1m
    input_series:
      - series: titan_key_memory_bytes{job="titan-healthy", instance="n1"}
        values: 80+0x90
      - series: titan_key_memory_limit_bytes{job="titan-healthy", instance="n1"}
        values: 100+0x90
      - series: titan_key_memory_bytes{job="titan", instance="n1"}
        values: 90+0x90
      - series: titan_key_memory_limit_bytes{job="titan", instance="n1"}
        values: 100+0x90
    alert_rule_test:
      - alertname: TitanKeyMemoryHigh
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: Keys take over 85% of their memory on n1.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titankeymemoryhigh

  - interval: 1m
    input_series:
      - series: titan_event_loop_delay_seconds_bucket{job="titan-healthy", instance="n1", le="0.25"}
        values: 0+600x90
      - series: titan_event_loop_delay_seconds_bucket{job="titan-healthy", instance="n1", le="0.5"}
        values: 0+600x90
      - series: titan_event_loop_delay_seconds_bucket{job="titan-healthy", instance="n1", le="+Inf"}
        values: 0+600x90
      - series: titan_event_loop_delay_seconds_bucket{job="titan", instance="n1", le="0.25"}
        values: 0+0x90
      - series: titan_event_loop_delay_seconds_bucket{job="titan", instance="n1", le="0.5"}
        values: 0+600x90
      - series: titan_event_loop_delay_seconds_bucket{job="titan", instance="n1", le="+Inf"}
        values: 0+600x90
    alert_rule_test:
      - alertname: TitanEventLoopBlocked
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The event loop of n1 stalls.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titaneventloopblocked

  - interval: 1m
    input_series:
      - series: titan_balancer_failing{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_balancer_failing{job="titan", instance="n1"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanBalancerFailing
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The balancer on n1 makes no progress.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbalancerfailing

  - interval: 1m
    input_series:
      - series: titan_shard_splitting{job="titan-healthy", instance="n1", shard="0"}
        values: 0 0 0 0 1 0+0x85
      - series: titan_shard_splitting{job="titan", instance="n1", shard="0"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanSplitStuck
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, shard: "0" }
            exp_annotations:
              summary: The split of shard 0 is stuck.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titansplitstuck

  - interval: 1m
    input_series:
      - series: titan_cluster_shards_target{job="titan-healthy", instance="n1"}
        values: 256+0x90
      - series: titan_cluster_shards{job="titan-healthy", instance="n1"}
        values: 16+1x90
      - series: titan_cluster_shards_target{job="titan", instance="n1"}
        values: 32+0x90
      - series: titan_cluster_shards{job="titan", instance="n1"}
        values: 16+0x90
    alert_rule_test:
      - alertname: TitanShardGrowthBlocked
        eval_time: 35m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: The cluster needs more shards, but none is being split.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanshardgrowthblocked

  - interval: 1m
    input_series:
      - series: titan_peer_clock_offset_seconds{job="titan-healthy", instance="n1", peer="n2"}
        values: 0.1+0x90
      - series: titan_peer_clock_offset_seconds{job="titan", instance="n1", peer="n2"}
        values: -3+0x90
    alert_rule_test:
      - alertname: TitanClockSkew
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, peer: n2 }
            exp_annotations:
              summary: The clocks of n1 and n2 differ.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanclockskew

  - interval: 1m
    input_series:
      - series: titan_certificate_expiry_timestamp_seconds{job="titan-healthy", instance="n1", certificate="node"}
        values: 2000000+0x90
      - series: titan_certificate_expiry_timestamp_seconds{job="titan", instance="n1", certificate="node"}
        values: 1000000+0x90
    alert_rule_test:
      - alertname: TitanCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1, certificate: node }
            exp_annotations:
              summary: The node certificate of n1 expires soon.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificateexpiring

  - interval: 1m
    input_series:
      - series: titan_certificate_expiry_timestamp_seconds{job="titan-healthy", instance="n1", certificate="node"}
        values: 1000000+0x90
      - series: titan_certificate_expiry_timestamp_seconds{job="titan", instance="n1", certificate="node"}
        values: 100000+0x90
    alert_rule_test:
      - alertname: TitanCertificateExpiryImminent
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, instance: n1, certificate: node }
            exp_annotations:
              summary: The node certificate of n1 expires in under 2 days.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificateexpiryimminent

  - interval: 1m
    input_series:
      - series: titan_tls_reload_failing{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_tls_reload_failing{job="titan", instance="n1"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanCertificateReloadFailing
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 cannot use its new TLS files.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titancertificatereloadfailing

  - interval: 1m
    input_series:
      - series: titan_build_info{job="titan-healthy", instance="n1", version="1"}
        values: 1+0x90
      - series: titan_build_info{job="titan-healthy", instance="n1", version="2"}
        values: 1+0x20
      - series: titan_build_info{job="titan", instance="n1", version="1"}
        values: 1+0x90
      - series: titan_build_info{job="titan", instance="n2", zone="b", version="2"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanMixedVersions
        eval_time: 66m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: The nodes run different releases.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmixedversions

  # Frozen for 20 s of each minute.
  - interval: 1m
    input_series:
      - series: titan_event_loop_delay_seconds_sum{job="titan-healthy", instance="n1"}
        values: 0+2x90
      - series: titan_event_loop_delay_seconds_sum{job="titan", instance="n1"}
        values: 0+20x90
    alert_rule_test:
      - alertname: TitanEventLoopBlocked
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The event loop of n1 stalls.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titaneventloopblocked

  - interval: 1m
    input_series:
      - series: titan_quorum_hint_bytes{job="titan-healthy", instance="n1"}
        values: 10+0x90
      - series: titan_quorum_hint_bytes{job="titan", instance="n1"}
        values: 90+0x90
      - series: titan_quorum_hint_limit_bytes{job="titan-healthy", instance="n1"}
        values: 100+0x90
      - series: titan_quorum_hint_limit_bytes{job="titan", instance="n1"}
        values: 100+0x90
    alert_rule_test:
      - alertname: TitanHintsNearlyFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: The hints on n1 are near their limit.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanhintsnearlyfull

  - interval: 1m
    input_series:
      - series: titan_quorum_hints{job="titan-healthy", instance="n1"}
        values: 5+0x90
      - series: titan_quorum_hints{job="titan", instance="n1"}
        values: 5+0x90
      - series: titan_quorum_hints_delivered_total{job="titan-healthy", instance="n1"}
        values: 0+5x90
      - series: titan_quorum_hints_delivered_total{job="titan", instance="n1"}
        values: 7+0x90
    alert_rule_test:
      - alertname: TitanHintsUndelivered
        eval_time: 35m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 cannot deliver its hints.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanhintsundelivered

  - interval: 1m
    input_series:
      - series: titan_quorum_comparison_age_seconds{job="titan-healthy", instance="n1"}
        values: 4000+60x90
      - series: titan_quorum_comparison_age_seconds{job="titan", instance="n1"}
        values: 4000+60x90
      - series: titan_quorum_repair_interval_seconds{job="titan-healthy", instance="n1"}
        values: 7200+0x90
      - series: titan_quorum_repair_interval_seconds{job="titan", instance="n1"}
        values: 10+0x90
    alert_rule_test:
      - alertname: TitanAntiEntropyStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 cannot compare its quorum data with all replicas.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanantientropystalled

  - interval: 1m
    input_series:
      - series: titan_quorum_collection_stalled_seconds{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_quorum_collection_stalled_seconds{job="titan", instance="n1"}
        values: 4000+60x90
    alert_rule_test:
      - alertname: TitanTombstoneCollectionStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 cannot collect tombstones.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantombstonecollectionstalled

  - interval: 1m
    input_series:
      - series: titan_quorum_damaged_records_total{job="titan-healthy", instance="n1"}
        values: 3+0x90
      - series: titan_quorum_damaged_records_total{job="titan", instance="n1"}
        values: 0 0 1+0x88
    alert_rule_test:
      - alertname: TitanQuorumRecordsDamaged
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 found damaged quorum records.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanquorumrecordsdamaged

  - interval: 1m
    input_series:
      - series: titan_calls_total{code="TOO_MANY_SIBLINGS", job="titan-healthy", instance="n1"}
        values: 3+0x90
      - series: titan_calls_total{code="TOO_MANY_SIBLINGS", job="titan", instance="n1"}
        values: 0+5x90
    alert_rule_test:
      - alertname: TitanTooManySiblings
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: n1 refuses writes to keys with too many siblings.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantoomanysiblings

  # One cluster loses all targets, while the other only shrinks.
  - interval: 1m
    input_series:
      - series: up{job="titan-healthy", instance="n1"}
        values: 1+0x90
      - series: up{job="titan-healthy", instance="n2"}
        values: 1+0x5 stale
      - series: up{job="titan", instance="n1"}
        values: 1+0x5 stale
    alert_rule_test:
      - alertname: TitanTargetsMissing
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan }
            exp_annotations:
              summary: Prometheus has no target for a Titan cluster.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantargetsmissing

  # No target was ever discovered.
  - interval: 1m
    input_series:
      - series: up{job="other", instance="n1"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanTargetsMissing
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Prometheus has no target for a Titan cluster.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantargetsmissing

  - interval: 1m
    input_series:
      - series: titan_memory_throttling{job="titan-healthy", instance="n1"}
        values: 0+0x90
      - series: titan_memory_throttling{job="titan", instance="n1"}
        values: 1+0x90
    alert_rule_test:
      - alertname: TitanMemoryPressure
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: Memory pressure on n1 is slowing writes.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanmemorypressure

  - interval: 1m
    input_series:
      - series: titan_index_write_stalls_total{job="titan-healthy", instance="n1"}
        values: 0+1x90
      - series: titan_index_write_stalls_total{job="titan", instance="n1"}
        values: 0+60x90
    alert_rule_test:
      - alertname: TitanIndexCompactionBehind
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, instance: n1 }
            exp_annotations:
              summary: Writes keep waiting for the disk index on n1.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanindexcompactionbehind

  - interval: 1m
    input_series:
      - series: titan_transactions_blocked{job="titan-healthy", instance="n1", deciding_shard="3"}
        values: _x6 1 stale
      - series: titan_transactions_blocked{job="titan", instance="n1", deciding_shard="3"}
        values: 2+0x90
    alert_rule_test:
      - alertname: TitanTransactionsBlocked
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: titan, deciding_shard: "3" }
            exp_annotations:
              summary: Keys are locked by transactions that wait for shard 3.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantransactionsblocked

  - interval: 1m
    input_series:
      - series: titan_transactions_total{job="titan-healthy", instance="n1", result="committed"}
        values: 0+6000x90
      - series: titan_transactions_total{job="titan-healthy", instance="n1", result="conflict"}
        values: 0+600x90
      - series: titan_transactions_total{job="titan-idle", instance="n1", result="committed"}
        values: 0+1x90
      - series: titan_transactions_total{job="titan-idle", instance="n1", result="conflict"}
        values: 0+5x90
      - series: titan_transactions_total{job="titan", instance="n1", result="committed"}
        values: 0+300x90
      - series: titan_transactions_total{job="titan", instance="n1", result="conflict"}
        values: 0+600x90
    alert_rule_test:
      - alertname: TitanTransactionConflicts
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: Most commits have a conflict.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titantransactionconflicts

  - interval: 1m
    input_series:
      - series: titan_backup_age_seconds{job="titan-healthy", instance="n1"}
        values: 86400+60x20
      - series: titan_backup_age_seconds{job="titan", instance="n1"}
        values: 93600+60x20
    alert_rule_test:
      - alertname: TitanBackupOld
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: The last backup is over 26 hours old.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackupold

  - interval: 1m
    input_series:
      - series: titan_backup_lag_seconds{job="titan-healthy", instance="n1", target="s3://b/feed"}
        values: 1+0x20
      - series: titan_backup_lag_seconds{job="titan", instance="n1", target="s3://b/feed"}
        values: 1+60x20
    alert_rule_test:
      - alertname: TitanBackupLagging
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, target: "s3://b/feed" }
            exp_annotations:
              summary: The continuous backup to s3://b/feed is over a minute behind.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackuplagging

  - interval: 1m
    input_series:
      - series: titan_backup_last_gap_age_seconds{job="titan-healthy", instance="n1", target="s3://b/feed"}
        values: 3600+60x20
      - series: titan_backup_last_gap_age_seconds{job="titan", instance="n1", target="s3://b/feed"}
        values: 0+60x20
    alert_rule_test:
      - alertname: TitanBackupGap
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan, target: "s3://b/feed" }
            exp_annotations:
              summary: The continuous backup to s3://b/feed had a gap in the last hour.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanbackupgap

  - interval: 1m
    input_series:
      - series: titan_standby_lag_seconds{job="titan-healthy", instance="n1"}
        values: 2+0x20
      - series: titan_standby_lag_seconds{job="titan", instance="n1"}
        values: 2+60x20
    alert_rule_test:
      - alertname: TitanStandbyLagging
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: titan }
            exp_annotations:
              summary: The standby is over a minute behind its primary.
              runbook_url: https://github.com/titan-kv/titan/blob/main/docs/operate/alerts.md#titanstandbylagging
