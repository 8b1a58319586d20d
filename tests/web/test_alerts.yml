# For 'promtool test rules'. Each case lists all alerts that fire, so it also shows that the others stay quiet.
rule_files: [../../cli/gateways/web/alerts.yml]
tests:
  - name: a short restart, announced maintenance and normal refusals raise no alert
    interval: 1m
    input_series:
      - {series: 'up{job="shoal"}', values: 1x60}
      - {series: shoal_swarm_health, values: 0 1 1 0x57}
      - {series: 'shoal_node_up{node="2"}', values: 1 0 0 1x6 0x50}
      - {series: 'shoal_node_maintenance{node="2"}', values: 0x9 1x50}
      - {series: 'shoal_operations_total{node="1",operation="get",result="not_found"}', values: 0+100x60}
      - {series: 'shoal_damage_found_total{node="1",kind="chunks"}', values: 3x60}
      - {series: 'shoal_disk_capacity_bytes{node="1"}', values: 100x60}
      - {series: 'shoal_disk_used_bytes{node="1"}', values: 80x60}
      - {series: 'shoal_disk_free_bytes{node="1"}', values: 20x60}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 60m, exp_samples: []}

  - name: a degraded swarm raises the alert during maintenance, and if only its nodes report it
    interval: 1m
    input_series:
      - {series: 'shoal_swarm_health{instance="a"}', values: 1x20}
      - {series: 'shoal_verdict{instance="a",node="1"}', values: 1x20}
      - {series: 'shoal_node_maintenance{instance="a",node="2"}', values: 1x20}
      - {series: 'shoal_swarm_health{instance="b"}', values: 0x20}
      - {series: 'shoal_verdict{instance="b",node="1"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ShoalDegraded",instance="a"}', value: 1}
          - {labels: '{alertname="ShoalDegraded",instance="b"}', value: 1}

  - name: each fault raises its alert, and names its node
    interval: 1m
    input_series:
      - {series: 'up{job="shoal",instance="other"}', values: 0x20}
      - {series: shoal_swarm_health, values: 2x20}
      - {series: 'shoal_swarm_reason{reason="unreadable",state="degraded"}', values: 1x20}
      - {series: 'shoal_node_up{node="2"}', values: 0x20}
      - {series: 'shoal_node_maintenance{node="2"}', values: 0x20}
      - {series: 'shoal_operations_total{node="1",operation="put",result="ok"}', values: 0+90x20}
      - {series: 'shoal_operations_total{node="1",operation="put",result="unavailable"}', values: 0+10x20}
      - {series: 'shoal_damage_found_total{node="1",kind="chunks"}', values: 0x10 1x9}
      - {series: 'shoal_disk_capacity_bytes{node="1"}', values: 100x20}
      - {series: 'shoal_disk_used_bytes{node="1"}', values: 90x20}
      - {series: 'shoal_disk_capacity_bytes{node="3"}', values: 100x20}
      - {series: 'shoal_disk_free_bytes{node="3"}', values: 2x20}
      - {series: 'shoal_disk_capacity_bytes{node="4"}', values: 100x20}
      - {series: 'shoal_disk_usable_bytes{node="4"}', values: 8x20}
    promql_expr_test:
      - expr: count by (alertname, node) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ShoalScrapeFailing"}', value: 1}
          - {labels: '{alertname="ShoalUnavailable"}', value: 1}
          - {labels: '{alertname="ShoalFilesUnreadable"}', value: 1}
          - {labels: '{alertname="ShoalDegraded"}', value: 1}
          - {labels: '{alertname="ShoalNodeUnreachable",node="2"}', value: 1}
          - {labels: '{alertname="ShoalDiskAlmostFull",node="1"}', value: 1}
          - {labels: '{alertname="ShoalDiskAlmostFull",node="3"}', value: 1}
          - {labels: '{alertname="ShoalDiskAlmostFull",node="4"}', value: 1}
          - {labels: '{alertname="ShoalCorruptionFound",node="1"}', value: 1}
          - {labels: '{alertname="ShoalRequestsFailing"}', value: 1}
