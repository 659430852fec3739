# Prometheus alert rules for Starling. They expect a job named swarmd that scrapes /metrics of each node.
groups:
  - name: starling
    rules:
      - alert: StarlingNodeDown
        expr: up{job="swarmd"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          remedy: Run "systemctl status swarmd" on it.
      - alert: StarlingNodeNotReady
        expr: swarmd_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs but does not serve"
          remedy: Run "swarmd status" on it.
      - alert: StarlingSwarmWithoutLeader
        expr: max by (job, swarm) (swarmd_swarm_has_leader) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Swarm {{ $labels.swarm }} rejects writes"
          remedy: Start the nodes that are down. "swarmd swarm show {{ $labels.swarm }}" names them.
      - alert: StarlingNodeUnreachable
        expr: max by (job) (swarmd_nodes{reachable="no", state!="removed"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Nodes that others cannot reach: {{ $value }}"
          remedy: Start the node, or run "swarmd node replace". "swarmd status" names it.
      - alert: StarlingPortBlocked
        expr: max by (job) (swarmd_blocked_ports) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Ports that are blocked between nodes: {{ $value }}"
          remedy: Open the ports that "swarmd check" names.
      # Signers renew the directory every hour, and it is valid for a day.
      - alert: StarlingDirectoryNotRenewed
        expr: max by (job) (swarmd_directory_valid_seconds) < 18 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The directory expires in {{ $value | humanizeDuration }}"
          remedy: Start the signers that "swarmd signer list" shows as down.
      - alert: StarlingReplicaLags
        expr: swarmd_swarm_lag_entries > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind in swarm {{ $labels.swarm }}"
          remedy: Check its disk with "iostat -x 5", and its network.
      - alert: StarlingDiskFilling
        expr: swarmd_disk_free_bytes < 1e9 or predict_linear(swarmd_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has under 1 GB free, or fills within a day"
          remedy: Free space, or delete stored files with "swarmd files expire".
      # The metric exists once a backup has been saved.
      - alert: StarlingBackupOld
        expr: min by (job) (swarmd_backup_age_seconds) > 8 * 24 * 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          remedy: Run "swarmd backup save", and check the job that should have.
      - alert: StarlingProblems
        expr: max by (job) (swarmd_problems) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Problems in the cluster's status: {{ $value }}"
          remedy: Run "swarmd status", which gives a command for each.
      # An average, because a node at its limit recovers for moments.
      - alert: StarlingOverloaded
        expr: avg_over_time(swarmd_overloaded[10m]) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded: {{ $labels.resource }}"
          remedy: Run "swarmd status" on it. Give it more of that resource, or add nodes.
      # The causes that are left out need no operator: strangers, and full mailboxes.
      - alert: StarlingClientsRefused
        expr: rate(swarmd_refusals_total{cause!~"not_admitted|unknown_node|bad_create|quota"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing clients: {{ $labels.cause }}"
          remedy: Run "swarmd status" on it. docs/reference/metrics.md explains each cause.
      - alert: StarlingWritesSlow
        expr: histogram_quantile(0.9, rate(swarmd_request_duration_seconds_bucket{op="write"}[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "One write in ten on {{ $labels.instance }} takes over {{ $value | humanizeDuration }}"
          remedy: Run "swarmd status", and compare the nodes' fsync times.
      - alert: StarlingRequestsFail
        expr: >-
          sum by (job, instance) (rate(swarmd_requests_total{result=~"unavailable|corrupt|internal"}[5m]))
          / sum by (job, instance) (rate(swarmd_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          remedy: Run "swarmd status" on it, and read its log.
      # It waits longer than its window, so that a rolling restart does not raise it.
      - alert: StarlingLeaderUnstable
        expr: max by (job, swarm) (increase(swarmd_leader_changes_total[15m])) > 4
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Swarm {{ $labels.swarm }} keeps changing its leader"
          remedy: Check the lines and disks of the nodes that "swarmd swarm show {{ $labels.swarm }}" names.
      - alert: StarlingPlacementUnsafe
        expr: max by (job, domain) (swarmd_placement_unsafe) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The loss of one {{ $labels.domain }} would stop a swarm or the directory"
          remedy: Add nodes elsewhere. "swarmd status" names the {{ $labels.domain }}.
      - alert: StarlingPlacementUnconfirmed
        expr: max by (job) (swarmd_placement_unconfirmed_nodes) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Nodes whose operator, zone or weight is not confirmed: {{ $value }}"
          remedy: Check their claims, and run the command that "swarmd status" suggests.
