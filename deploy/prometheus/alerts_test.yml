# promtool test rules deploy/prometheus/alerts_test.yml
# Each node is healthy for an hour, and then has every fault.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="swarmd", instance="b"}', values: 1x60 0x60}
      - {series: 'swarmd_ready{job="swarmd", instance="a"}', values: 1x60 0x60}
      - {series: 'swarmd_swarm_has_leader{job="swarmd", instance="a", swarm="1"}', values: 1x60 0x60}
      - {series: 'swarmd_nodes{job="swarmd", instance="a", state="removed", reachable="no"}', values: 1x120}
      - {series: 'swarmd_nodes{job="swarmd", instance="a", state="alive", reachable="no"}', values: _x61 1x60}
      - {series: 'swarmd_blocked_ports{job="swarmd", instance="a"}', values: 0x60 1x60}
      - {series: 'swarmd_directory_valid_seconds{job="swarmd", instance="a"}', values: 83000x60 40000x60}
      - {series: 'swarmd_swarm_lag_entries{job="swarmd", instance="a", swarm="1"}', values: 3x60 50000x60}
      - {series: 'swarmd_disk_free_bytes{job="swarmd", instance="a"}', values: 2e10x60 5e8x60}
      - {series: 'swarmd_backup_age_seconds{job="swarmd", instance="a"}', values: 86400x60 700000x60}
      - {series: 'swarmd_problems{job="swarmd", instance="a"}', values: 0x60 2x60}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 60m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="StarlingNodeDown"}', value: 1}
          - {labels: '{alertname="StarlingNodeNotReady"}', value: 1}
          - {labels: '{alertname="StarlingSwarmWithoutLeader"}', value: 1}
          - {labels: '{alertname="StarlingNodeUnreachable"}', value: 1}
          - {labels: '{alertname="StarlingPortBlocked"}', value: 1}
          - {labels: '{alertname="StarlingDirectoryNotRenewed"}', value: 1}
          - {labels: '{alertname="StarlingReplicaLags"}', value: 1}
          - {labels: '{alertname="StarlingDiskFilling"}', value: 1}
          - {labels: '{alertname="StarlingBackupOld"}', value: 1}
          - {labels: '{alertname="StarlingProblems"}', value: 1}
  # Overload and placement. The first hour has a short peak, a rolling restart and strangers, which raise nothing.
  - interval: 1m
    input_series:
      - {series: 'swarmd_overloaded{job="swarmd", instance="a", resource="line"}', values: 0x20 1x2 0x36 1x60 0 1x10}
      - {series: 'swarmd_refusals_total{job="swarmd", instance="a", cause="not_admitted"}', values: 0+9x130}
      - {series: 'swarmd_refusals_total{job="swarmd", instance="a", cause="line_full"}', values: 0x20 50x39 50+5x70}
      - {series: 'swarmd_request_duration_seconds_bucket{job="swarmd", instance="a", op="write", le="1"}', values: 0+10x60 600x70}
      - {series: 'swarmd_request_duration_seconds_bucket{job="swarmd", instance="a", op="write", le="5"}', values: 0+10x130}
      - {series: 'swarmd_request_duration_seconds_bucket{job="swarmd", instance="a", op="write", le="+Inf"}', values: 0+10x130}
      - {series: 'swarmd_requests_total{job="swarmd", instance="a", result="not_found"}', values: 0+10x130}
      - {series: 'swarmd_requests_total{job="swarmd", instance="a", result="unavailable"}', values: 0x20 50x39 50+5x70}
      - {series: 'swarmd_leader_changes_total{job="swarmd", instance="a", swarm="1"}', values: 0x20 1+1x5 6x33 7+1x70}
      - {series: 'swarmd_placement_unsafe{job="swarmd", instance="a", domain="zone"}', values: 1x30 0x29 1x70}
      - {series: 'swarmd_placement_unconfirmed_nodes{job="swarmd", instance="a"}', values: 0x60 1x70}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 60m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 125m
        exp_samples:
          - {labels: '{alertname="StarlingOverloaded"}', value: 1}
          - {labels: '{alertname="StarlingClientsRefused"}', value: 1}
          - {labels: '{alertname="StarlingWritesSlow"}', value: 1}
          - {labels: '{alertname="StarlingRequestsFail"}', value: 1}
          - {labels: '{alertname="StarlingLeaderUnstable"}', value: 1}
          - {labels: '{alertname="StarlingPlacementUnsafe"}', value: 1}
          - {labels: '{alertname="StarlingPlacementUnconfirmed"}', value: 1}
