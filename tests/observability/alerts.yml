# Played by `promtool test rules`: no alert fires for two clusters that work, and each one fires when it should.
rule_files: [../../docs/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: two clusters that work
    interval: 1m
    input_series:
      - {series: 'stead_control_leader{cluster="a",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_leader{cluster="a",instance="c2"}', values: '0x90'}
      - {series: 'stead_control_leader{cluster="a",instance="c3"}', values: '0x90'}
      - {series: 'stead_control_in_touch{cluster="a",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c2"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c3"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c2",member="c1"}', values: '1x90'}
      - {series: 'stead_problem{cluster="a",role="node",id="n1",kind="suspect",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_following{cluster="a",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_voters{cluster="a",instance="c1"}', values: '3x90'}
      - {series: 'stead_control_voters_alive{cluster="a",instance="c1"}', values: '3x90'}
      - {series: 'stead_control_disk_free_bytes{cluster="a",instance="c1"}', values: '50x90'}
      - {series: 'stead_control_disk_size_bytes{cluster="a",instance="c1"}', values: '100x90'}
      - {series: 'stead_control_term{cluster="a",instance="c1"}', values: '7x90'}
      - {series: 'stead_ring_slots_recovering{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_slots_unassigned{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_version{cluster="a",instance="c1"}', values: '9x90'}
      - {series: 'stead_snapshot_failures_total{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_slots_degraded{cluster="a",copies="1",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_changes_held{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_changes_pending{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_nodes{cluster="a",status="up",instance="c1"}', values: '3x90'}
      - {series: 'stead_nodes{cluster="a",status="down",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_slots{cluster="a",instance="c1"}', values: '4096x90'}
      - {series: 'stead_ring_slots_most{cluster="a",instance="c1"}', values: '1366x90'}
      - {series: 'stead_ring_skew_ratio{cluster="a",instance="c1"}', values: '1x90'}
      - {series: 'stead_proxies_lag_versions{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_proxies_refusing{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_dns_fail_open{cluster="a",instance="c1"}', values: '0x90'}
      - {series: 'stead_floating_address_held{cluster="a",address="10.0.0.9",instance="c1"}', values: '1x90'}
      - {series: 'stead_proxy_requests_total{cluster="a",code="2xx",instance="p1"}', values: '0+1000x90'}
      - {series: 'stead_proxy_requests_total{cluster="a",code="5xx",instance="p1"}', values: '0+1x90'}
      - {series: 'stead_traffic_slow{cluster="a",role="node",id="n1",instance="c1"}', values: '0x90'}
      - {series: 'stead_node_canary_seconds{cluster="a",instance="n1"}', values: '0.001x90'}
      - {series: 'stead_node_beat_failures_total{cluster="a",instance="n1"}', values: '0x90'}
      - {series: 'stead_node_alarms_late{cluster="a",instance="n1"}', values: '0x40 5x5 0x50'}
      - {series: 'stead_node_alarms_dead{cluster="a",instance="n1"}', values: '0x90'}
      - {series: 'stead_sidecar_unreplicated_files{cluster="a",instance="n1",kind="unmatched"}', values: '0x40 1x3 0x50'}
      - {series: 'stead_webhook_lag_seconds{cluster="a",webhook="w",instance="c1"}', values: '0x90'}
      - {series: 'stead_certificate_expires_timestamp_seconds{cluster="a",instance="n1"}', values: '9999999999x90'}
      - {series: 'stead_build_info{cluster="a",version="1",revision="a",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_leader{cluster="b",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_leader{cluster="b",instance="c2"}', values: '0x90'}
      - {series: 'stead_control_leader{cluster="b",instance="c3"}', values: '0x90'}
      - {series: 'stead_control_in_touch{cluster="b",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="b",instance="c1",member="c2"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="b",instance="c1",member="c3"}', values: '1x90'}
      - {series: 'stead_control_member_alive{cluster="b",instance="c2",member="c1"}', values: '1x90'}
      - {series: 'stead_problem{cluster="b",role="node",id="n1",kind="suspect",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_following{cluster="b",instance="c1"}', values: '1x90'}
      - {series: 'stead_control_voters{cluster="b",instance="c1"}', values: '3x90'}
      - {series: 'stead_control_voters_alive{cluster="b",instance="c1"}', values: '3x90'}
      - {series: 'stead_control_disk_free_bytes{cluster="b",instance="c1"}', values: '50x90'}
      - {series: 'stead_control_disk_size_bytes{cluster="b",instance="c1"}', values: '100x90'}
      - {series: 'stead_control_term{cluster="b",instance="c1"}', values: '7x90'}
      - {series: 'stead_ring_slots_recovering{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_slots_unassigned{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_version{cluster="b",instance="c1"}', values: '9x90'}
      - {series: 'stead_snapshot_failures_total{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_slots_degraded{cluster="b",copies="1",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_changes_held{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_changes_pending{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_nodes{cluster="b",status="up",instance="c1"}', values: '3x90'}
      - {series: 'stead_nodes{cluster="b",status="down",instance="c1"}', values: '0x90'}
      - {series: 'stead_ring_slots{cluster="b",instance="c1"}', values: '4096x90'}
      - {series: 'stead_ring_slots_most{cluster="b",instance="c1"}', values: '1366x90'}
      - {series: 'stead_ring_skew_ratio{cluster="b",instance="c1"}', values: '1x90'}
      - {series: 'stead_proxies_lag_versions{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_proxies_refusing{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_dns_fail_open{cluster="b",instance="c1"}', values: '0x90'}
      - {series: 'stead_floating_address_held{cluster="b",address="10.0.0.9",instance="c1"}', values: '1x90'}
      - {series: 'stead_proxy_requests_total{cluster="b",code="2xx",instance="p1"}', values: '0+1000x90'}
      - {series: 'stead_proxy_requests_total{cluster="b",code="5xx",instance="p1"}', values: '0+1x90'}
      - {series: 'stead_traffic_slow{cluster="b",role="node",id="n1",instance="c1"}', values: '0x90'}
      - {series: 'stead_node_canary_seconds{cluster="b",instance="n1"}', values: '0.001x90'}
      - {series: 'stead_node_beat_failures_total{cluster="b",instance="n1"}', values: '0x90'}
      - {series: 'stead_node_alarms_late{cluster="b",instance="n1"}', values: '0x40 5x5 0x50'}
      - {series: 'stead_node_alarms_dead{cluster="b",instance="n1"}', values: '0x90'}
      - {series: 'stead_webhook_lag_seconds{cluster="b",webhook="w",instance="c1"}', values: '0x90'}
      - {series: 'stead_certificate_expires_timestamp_seconds{cluster="b",instance="n1"}', values: '9999999999x90'}
      - {series: 'stead_build_info{cluster="b",version="1",revision="a",instance="c1"}', values: '1x90'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1h, exp_samples: []}

  - name: SteadNoLeader when no member leads
    interval: 1m
    input_series:
      - {series: 'stead_control_leader{cluster="a",instance="c1"}', values: '1x9 0x90'}
      - {series: 'stead_control_leader{cluster="a",instance="c2"}', values: '0x99'}
      - {series: 'stead_control_leader{cluster="b",instance="c4"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNoLeader", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNoLeader", cluster="a", severity="page"}', value: 1}]

  - name: SteadNoLeader when all members of one of two clusters are gone
    interval: 1m
    input_series:
      - {series: 'stead_control_leader{cluster="a",instance="c1"}', values: '1x9 stale _x90'}
      - {series: 'stead_control_leader{cluster="b",instance="c4"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNoLeader", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNoLeader", cluster="a", severity="page"}', value: 1}]

  - name: SteadNoLeader when all members of the only cluster are gone
    interval: 1m
    input_series:
      - {series: 'stead_control_leader{instance="c1"}', values: '1x9 stale _x90'}
      - {series: 'stead_control_leader{instance="c2"}', values: '0x9 stale _x90'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNoLeader", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNoLeader", severity="page"}', value: 1}]

  - name: SteadNoLeader names the members that do not respond, if there is only one cluster
    interval: 1m
    input_series:
      - {series: 'stead_control_leader{instance="c1"}', values: '0x99'}
      - {series: 'stead_control_member_alive{instance="c1",member="c2"}', values: '0x99'}
      - {series: 'stead_control_member_alive{instance="c1",member="c3"}', values: '0x99'}
    alert_rule_test:
      - eval_time: 1h
        alertname: SteadNoLeader
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: The control plane has no leader.
              description: "Proxies continue with the ring that they have, but nothing can change. Run `stead doctor`. Members that do not respond: c2 c3."

  - name: SteadMemberDown when one member is cut off from the others, but not from Prometheus
    interval: 1m
    input_series:
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c2"}', values: '1x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c3"}', values: '0x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c2",member="c1"}', values: '1x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c2",member="c3"}', values: '0x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c3",member="c1"}', values: '0x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c3",member="c2"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadMemberDown", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadMemberDown", cluster="a", member="c3", severity="ticket"}', value: 1}]

  - name: alerts about the cluster name the processes that are missing, and none of another cluster
    interval: 1m
    input_series:
      - {series: 'stead_slots_degraded{cluster="a",copies="1",instance="c1"}', values: '5x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n2",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n3",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="b",role="node",id="n4",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_control_voters{cluster="a",instance="c1"}', values: '3x99'}
      - {series: 'stead_control_voters_alive{cluster="a",instance="c1"}', values: '2x99'}
      - {series: 'stead_control_leader{cluster="a",instance="c1"}', values: '1x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c2"}', values: '1x99'}
      - {series: 'stead_control_member_alive{cluster="a",instance="c1",member="c3"}', values: '0x99'}
      - {series: 'stead_dns_fail_open{cluster="a",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="proxy",id="p2",kind="down",instance="c1"}', values: '1x99'}
    alert_rule_test:
      - eval_time: 1h
        alertname: SteadDNSFailsOpen
        exp_alerts:
          - exp_labels: {cluster: a, severity: page}
            exp_annotations:
              summary: Fewer than half of the proxies are alive; DNS answers with all of them.
              description: "See `stead proxies`. Proxies that are down: p2."
      - eval_time: 1h
        alertname: SteadSlotsOneCopy
        exp_alerts:
          - exp_labels: {cluster: a, severity: page}
            exp_annotations:
              summary: 5 slots have only one copy left.
              description: "If its node fails, too, requests for their keys fail. `stead slots` says when other nodes copy the slots. Nodes that are down: n2 n3."
      - eval_time: 1h
        alertname: SteadQuorumAtRisk
        exp_alerts:
          - exp_labels: {cluster: a, instance: c1, severity: page}
            exp_annotations:
              summary: If one more member is lost, the control plane loses its majority.
              description: "Start the missing member, or replace it. Members that do not respond: c3."

  - name: SteadMemberOutOfTouch
    interval: 1m
    input_series:
      - {series: 'stead_control_in_touch{cluster="a",instance="c1"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadMemberOutOfTouch", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadMemberOutOfTouch", cluster="a", instance="c1", severity="ticket"}', value: 1}]

  - name: SteadQuorumAtRisk
    interval: 1m
    input_series:
      - {series: 'stead_control_voters{cluster="a",instance="c1"}', values: '3x99'}
      - {series: 'stead_control_voters_alive{cluster="a",instance="c1"}', values: '2x99'}
      - {series: 'stead_control_leader{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadQuorumAtRisk", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadQuorumAtRisk", cluster="a", instance="c1", severity="page"}', value: 1}]

  - name: SteadMemberNotFollowing
    interval: 1m
    input_series:
      - {series: 'stead_control_following{cluster="a",instance="c1"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadMemberNotFollowing", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadMemberNotFollowing", cluster="a", instance="c1", severity="ticket"}', value: 1}]

  - name: SteadMemberDiskLow
    interval: 1m
    input_series:
      - {series: 'stead_control_disk_free_bytes{cluster="a",instance="c1"}', values: '9x99'}
      - {series: 'stead_control_disk_size_bytes{cluster="a",instance="c1"}', values: '100x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadMemberDiskLow", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadMemberDiskLow", cluster="a", instance="c1", severity="ticket"}', value: 1}]

  - name: SteadElectionsRepeat
    interval: 1m
    input_series:
      - {series: 'stead_control_term{cluster="a",instance="c1"}', values: '0+1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadElectionsRepeat", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadElectionsRepeat", cluster="a", instance="c1", severity="ticket"}', value: 1}]

  - name: SteadControlSlow
    interval: 1m
    input_series:
      - {series: 'stead_control_request_duration_seconds_bucket{cluster="a",le="1",instance="c1"}', values: '0+9x99'}
      - {series: 'stead_control_request_duration_seconds_bucket{cluster="a",le="5",instance="c1"}', values: '0+10x99'}
      - {series: 'stead_control_request_duration_seconds_bucket{cluster="a",le="+Inf",instance="c1"}', values: '0+10x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadControlSlow", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadControlSlow", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadSlotsRecovering
    interval: 1m
    input_series:
      - {series: 'stead_ring_slots_recovering{cluster="a",instance="c1"}', values: '5x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlotsRecovering", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlotsRecovering", cluster="a", severity="page"}', value: 1}]

  - name: SteadSnapshotsFail
    interval: 1m
    input_series:
      - {series: 'stead_snapshot_failures_total{cluster="a",instance="c1"}', values: '0x30 1x60'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSnapshotsFail", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSnapshotsFail", cluster="a", instance="c1", severity="ticket"}', value: 1}]

  - name: SteadSlotsUnassigned
    interval: 1m
    input_series:
      - {series: 'stead_ring_slots_unassigned{cluster="a",instance="c1"}', values: '5x99'}
      - {series: 'stead_ring_version{cluster="a",instance="c1"}', values: '9x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlotsUnassigned", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlotsUnassigned", cluster="a", severity="page"}', value: 1}]

  - name: SteadSlotsOneCopy
    interval: 1m
    input_series:
      - {series: 'stead_slots_degraded{cluster="a",copies="1",instance="c1"}', values: '5x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlotsOneCopy", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlotsOneCopy", cluster="a", severity="page"}', value: 1}]

  - name: SteadSlotsDegraded
    interval: 1m
    input_series:
      - {series: 'stead_slots_degraded{cluster="a",copies="2",instance="c1"}', values: '5x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlotsDegraded", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlotsDegraded", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadEvictionsHeld
    interval: 1m
    input_series:
      - {series: 'stead_ring_changes_held{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadEvictionsHeld", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadEvictionsHeld", cluster="a", severity="page"}', value: 1}]

  - name: SteadChangesWait
    interval: 1m
    input_series:
      - {series: 'stead_ring_changes_pending{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadChangesWait", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadChangesWait", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadNodeDown when two services have a node with the same id
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",service="shop",role="node",id="n1",kind="down",instance="c1"}', values: '1x9'}
      - {series: 'stead_problem{cluster="a",service="notes",role="node",id="n1",kind="unhealthy",instance="c1"}', values: '1x9'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeDown", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="SteadNodeDown", cluster="a", service="shop", id="n1", severity="page"}', value: 1}]

  - name: SteadProxyErrors when a small service fails beside a busy one
    interval: 1m
    input_series:
      - {series: 'stead_proxy_requests_total{cluster="a",service="shop",code="2xx",instance="p1"}', values: '0+100000x19'}
      - {series: 'stead_proxy_requests_total{cluster="a",service="notes",code="5xx",instance="p1"}', values: '0+10x19'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadProxyErrors", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="SteadProxyErrors", cluster="a", service="notes", severity="page"}', value: 1}]

  - name: SteadNodeDown when one node is down, and another one unhealthy
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="node",id="n3",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n3",kind="down",instance="c2"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n4",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n4",kind="unhealthy",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="b",role="node",id="n4",kind="suspect",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeDown", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeDown", cluster="a", id="n3", severity="page"}', value: 1}]

  - name: SteadNodeUnhealthy
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="node",id="n4",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n4",kind="unhealthy",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeUnhealthy", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeUnhealthy", cluster="a", id="n4", severity="page"}', value: 1}]

  - name: SteadSlotsStranded
    interval: 1m
    input_series:
      - {series: 'stead_slots_stranded{cluster="a",node="n1 or n2",instance="c1"}', values: '40x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlotsStranded", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlotsStranded", cluster="a", node="n1 or n2", severity="page"}', value: 1}]

  - name: SteadRingSkewed
    interval: 1m
    input_series:
      - {series: 'stead_ring_skew_ratio{cluster="a",instance="c1"}', values: '2.2x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadRingSkewed", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadRingSkewed", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadProxyDown
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="proxy",id="p2",kind="down",instance="c1"}', values: '1x99'}
      - {series: 'stead_problem{cluster="a",role="node",id="n2",kind="down",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadProxyDown", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadProxyDown", cluster="a", id="p2", severity="page"}', value: 1}]

  - name: SteadCutOff
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="proxy",id="p2",kind="cut_off",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadCutOff", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadCutOff", cluster="a", id="p2", role="proxy", severity="page"}', value: 1}]

  - name: SteadLinkBroken
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="node",id="n2",kind="broken_link",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadLinkBroken", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadLinkBroken", cluster="a", id="n2", severity="page"}', value: 1}]

  - name: SteadProxyBehind
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="proxy",id="p2",kind="behind",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadProxyBehind", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadProxyBehind", cluster="a", id="p2", severity="page"}', value: 1}]

  - name: SteadProxyRefusesRing
    interval: 1m
    input_series:
      - {series: 'stead_problem{cluster="a",role="proxy",id="p2",kind="refuses_ring",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadProxyRefusesRing", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadProxyRefusesRing", cluster="a", id="p2", severity="page"}', value: 1}]

  - name: SteadDNSFailsOpen
    interval: 1m
    input_series:
      - {series: 'stead_dns_fail_open{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadDNSFailsOpen", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadDNSFailsOpen", cluster="a", severity="page"}', value: 1}]

  - name: SteadFloatingAddressUnheld
    interval: 1m
    input_series:
      - {series: 'stead_floating_address_held{cluster="a",address="10.0.0.9",instance="c1"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadFloatingAddressUnheld", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadFloatingAddressUnheld", cluster="a", address="10.0.0.9", severity="page"}', value: 1}]

  - name: SteadProxyErrors
    interval: 1m
    input_series:
      - {series: 'stead_proxy_requests_total{cluster="a",code="2xx",instance="p1"}', values: '0+90x99'}
      - {series: 'stead_proxy_requests_total{cluster="a",code="5xx",instance="p1"}', values: '0+10x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadProxyErrors", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadProxyErrors", cluster="a", severity="page"}', value: 1}]

  - name: SteadSlow
    interval: 1m
    input_series:
      - {series: 'stead_traffic_slow{cluster="a",role="node",id="n1",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadSlow", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadSlow", cluster="a", id="n1", role="node", severity="ticket"}', value: 1}]

  - name: SteadNodeDiskHangs
    interval: 1m
    input_series:
      - {series: 'stead_node_canary_seconds{cluster="a",instance="n1"}', values: '3x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeDiskHangs", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeDiskHangs", cluster="a", instance="n1", severity="page"}', value: 1}]

  - name: SteadNodeDiskFull
    interval: 1m
    input_series:
      - {series: 'stead_node_disk_full{cluster="a",instance="n1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeDiskFull", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeDiskFull", cluster="a", instance="n1", severity="page"}', value: 1}]

  - name: SteadReplicasDiffer
    interval: 1m
    input_series:
      - {series: 'stead_node_slots_differing{cluster="a",instance="n1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadReplicasDiffer", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadReplicasDiffer", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadNodeRepairedDamage
    interval: 1m
    input_series:
      - {series: 'stead_node_recent_repairs{cluster="a",instance="n1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeRepairedDamage", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeRepairedDamage", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadWebhookBehind
    interval: 1m
    input_series:
      - {series: 'stead_webhook_lag_seconds{cluster="a",webhook="w",instance="c1"}', values: '400x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadWebhookBehind", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadWebhookBehind", cluster="a", webhook="w", severity="ticket"}', value: 1}]

  - name: SteadCertificateExpires
    interval: 1m
    input_series:
      - {series: 'stead_certificate_expires_timestamp_seconds{cluster="a",instance="n1"}', values: '90000x99'}
      - {series: 'stead_certificate_overdue_timestamp_seconds{cluster="a",instance="n1"}', values: '60x99'}
      - {series: 'stead_certificate_expires_timestamp_seconds{cluster="a",instance="n2"}', values: '90000x99'}
      - {series: 'stead_certificate_overdue_timestamp_seconds{cluster="a",instance="n2"}', values: '80000x99'}
      - {series: 'stead_control_renews_certificates{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadCertificateExpires", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadCertificateExpires", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadDomainNotRenewed
    interval: 1m
    input_series: # the leader changes
      - {series: 'stead_domain_unrenewed_expires_timestamp_seconds{cluster="a",instance="c1",host="shop.acme.com"}', values: '90000x30 stale'}
      - {series: 'stead_domain_unrenewed_expires_timestamp_seconds{cluster="a",instance="c2",host="shop.acme.com"}', values: '_x32 90000x60'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadDomainNotRenewed", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{alertname="SteadDomainNotRenewed", cluster="a", host="shop.acme.com", severity="ticket"}', value: 1}]

  - name: SteadDomainsFail
    interval: 1m
    input_series:
      - {series: 'stead_domains{cluster="a",instance="c1",state="failed"}', values: '2x99'}
      - {series: 'stead_domains{cluster="b",instance="c1",state="waiting"}', values: '2x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadDomainsFail", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadDomainsFail", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadRolloutStopped
    interval: 1m
    input_series:
      - {series: 'stead_rollouts_stopped{cluster="a",instance="c1"}', values: '1x9'}
      - {series: 'stead_rollouts_stopped{cluster="b",instance="c1"}', values: '0x9'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadRolloutStopped", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="SteadRolloutStopped", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadAlarmsLate
    interval: 1m
    input_series:
      - {series: 'stead_node_alarms_late{cluster="a",instance="n1"}', values: '2x99'}
      - {series: 'stead_node_alarms_late{cluster="a",instance="n2"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadAlarmsLate", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadAlarmsLate", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadAlarmsDead
    interval: 1m
    input_series:
      - {series: 'stead_node_alarms_dead{cluster="a",instance="n1"}', values: '2x99'}
      - {series: 'stead_node_alarms_dead{cluster="a",instance="n2"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadAlarmsDead", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadAlarmsDead", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadKeysSuspended
    interval: 1m
    input_series:
      - {series: 'stead_keys_suspended{cluster="a",instance="c1"}', values: '1x99'}
      - {series: 'stead_keys_suspended{cluster="b",instance="c2"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadKeysSuspended", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadKeysSuspended", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadFilesNotReplicated
    interval: 1m
    input_series:
      - {series: 'stead_sidecar_unreplicated_files{cluster="a",instance="n1",kind="set_aside"}', values: '2x99'}
      - {series: 'stead_sidecar_unreplicated_files{cluster="a",instance="n1",kind="unmatched"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadFilesNotReplicated", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadFilesNotReplicated", cluster="a", instance="n1", kind="set_aside", severity="ticket"}', value: 1}]

  - name: SteadNodeBeatsFail
    interval: 1m
    input_series:
      - {series: 'stead_node_beat_failures_total{cluster="a",instance="n1"}', values: '0+120x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNodeBeatsFail", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNodeBeatsFail", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadAuditFoundDifference
    interval: 1m
    input_series:
      - {series: 'stead_sidecar_audit_differences_total{cluster="a",instance="n1"}', values: '0x30 1x69'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadAuditFoundDifference", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadAuditFoundDifference", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadAuditLags
    interval: 1m
    input_series:
      - {series: 'stead_sidecar_audit_oldest_seconds{cluster="a",instance="n1"}', values: '0+60x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadAuditLags", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadAuditLags", cluster="a", instance="n1", severity="ticket"}', value: 1}]

  - name: SteadArchiveLags
    interval: 1m
    input_series:
      - {series: 'stead_archive_lag_seconds{cluster="a",instance="c1"}', values: '0x99'}
      - {series: 'stead_archive_nodes_failing{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadArchiveLags", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadArchiveLags", cluster="a", severity="page"}', value: 1}]

  - name: SteadArchiveGap
    interval: 1m
    input_series:
      - {series: 'stead_archive_gaps{cluster="a",instance="c1"}', values: '0x30 1x69'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadArchiveGap", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadArchiveGap", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadArchiveDrillFailed
    interval: 1m
    input_series:
      - {series: 'stead_archive_drill_keys_different{cluster="a",instance="c1"}', values: '2x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadArchiveDrillFailed", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadArchiveDrillFailed", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadArchiveDegraded
    interval: 1m
    input_series:
      - {series: 'stead_archive_findings{cluster="a",instance="c1"}', values: '1x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadArchiveDegraded", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadArchiveDegraded", cluster="a", severity="ticket"}', value: 1}]

  - name: SteadNotScraped
    interval: 1m
    input_series:
      - {series: 'stead_build_info{cluster="a",job="stead",version="1",revision="a",instance="p1"}', values: '1x9 stale _x90'}
      - {series: 'up{cluster="a",job="stead",instance="p1"}', values: '1x9 0x90'}
      - {series: 'up{cluster="a",job="other",instance="p1"}', values: '0x99'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadNotScraped", alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="SteadNotScraped", cluster="a", instance="p1", job="stead", severity="ticket"}', value: 1}]

  - name: SteadBuildsDiffer
    interval: 4m
    input_series:
      - {series: 'stead_build_info{cluster="a",version="1",revision="a",instance="c1"}', values: '1x400'}
      - {series: 'stead_build_info{cluster="a",version="2",revision="b",instance="c2"}', values: '1x400'}
    promql_expr_test:
      - expr: count without (alertstate) (ALERTS{alertname="SteadBuildsDiffer", alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{alertname="SteadBuildsDiffer", cluster="a", severity="ticket"}', value: 1}]
