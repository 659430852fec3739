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
