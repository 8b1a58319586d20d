# Example Prometheus alert rules for the /metrics of 'shoal web'. They expect a scrape job named "shoal".
# For the remedies, run 'shoal status' or open the dashboard.
groups:
  - name: shoal
    rules:
      - alert: ShoalScrapeFailing
        expr: up{job="shoal"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The dashboard {{ $labels.instance }} or its node is down, so no other Shoal alert can fire.

      - alert: ShoalUnavailable
        expr: shoal_swarm_health == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some arcs have no leader, so their files cannot be read or written.

      - alert: ShoalFilesUnreadable
        expr: shoal_swarm_reason{reason=~"unreadable|chunks"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some files have lost a chunk. List them with shoal lost, and store them again or restore them from a backup.

      # The verdict is degraded for some seconds after each restart. Maintenance alone leaves it ok.
      # Only the nodes' own verdict includes lost S3 rules.
      - alert: ShoalDegraded
        expr: shoal_swarm_health >= 1 or max without (node) (shoal_verdict) >= 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Replicas are missing, a host or zone is out, or a disk or a clock has a problem.

      - alert: ShoalNodeUnreachable
        expr: shoal_node_up == 0 unless shoal_node_maintenance == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is unreachable.

      # Other programs can fill the file system before the node reaches its capacity.
      - alert: ShoalDiskAlmostFull
        expr: >
          shoal_disk_used_bytes / shoal_disk_capacity_bytes > 0.85
          or shoal_disk_free_bytes / shoal_disk_capacity_bytes < 0.05
          or shoal_disk_usable_bytes / shoal_disk_capacity_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.node }} is almost full.

      - alert: ShoalCorruptionFound
        expr: sum without (kind) (increase(shoal_damage_found_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} has found corrupt data. Check its disk.

      # Results such as NOT_FOUND and PRECONDITION are normal, and do not count.
      - alert: ShoalRequestsFailing
        expr: >
          sum without (node, operation, result) (rate(
            shoal_operations_total{result=~"unavailable|timeout|busy|unsure|io|nomem|no_space|corrupt|damaged"}[5m]))
          / sum without (node, operation, result) (rate(shoal_operations_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More than 5% of the clients' requests fail.
