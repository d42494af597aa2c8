# For `promtool test rules`. Each alert fires on a sick member, and no alert fires on the series of a healthy one.
# The alerts of conditions are tested with real members instead, in tests/monitoring/test_conditions.py.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="witan", instance="n1"}'
        values: 1x30
      - series: 'witan_members{job="witan", instance="n1", role="voter"}'
        values: 3x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMembersNotScraped
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "Prometheus does not scrape all members, so their state is unknown"}
  - interval: 1m
    input_series:
      - series: 'witan_unplanned_elections_total{job="witan", instance="n1"}'
        values: 0+1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "the leader of witan changes often"}
  - interval: 1m
    input_series:
      - series: 'etcd_server_proposals_failed_total{job="witan", instance="n1"}'
        values: 0+600x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanFailedWrites
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "writes at n1 fail"}
  - interval: 1m
    input_series:
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="0.008"}'
        values: 0+0x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="1.024"}'
        values: 0+100x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanSlowRequests
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1, api: etcd}
            exp_annotations: {summary: "requests of the API etcd at n1 are slow"}
  - interval: 1m
    input_series:
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="0.008"}'
        values: 0+0x30
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="1.024"}'
        values: 0+100x30
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanSlowPeers
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the other members answer n1 slowly"}
  - interval: 1m
    input_series:
      - series: 'etcd_server_proposals_applied_total{job="witan", instance="n1"}'
        values: 0+10x30
      - series: 'etcd_server_proposals_committed_total{job="witan", instance="n2"}'
        values: 500+1000x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMemberBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "n1 is more than a minute behind"}
  - interval: 1m
    input_series:
      - series: 'witan_mirror_lag_seconds{job="witan", instance="n1"}'
        values: 0+60x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMirrorBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the copy of the mirror n1 is more than a minute old"}
  - interval: 1m
    input_series:
      - series: 'witan_services_down{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "a service of witan has only critical instances, or all have crashed"}
  - interval: 1m
    input_series:
      - series: 'witan_failing{job="witan", instance="n1", kind="service"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanInstancesFailing
        exp_alerts:
          - exp_labels: {severity: info, job: witan}
            exp_annotations: {summary: "a service of witan has a critical or unchecked instance, or has vanished"}
  - interval: 1m
    input_series:
      - series: 'witan_failing{job="witan", instance="n1", kind="queue"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanQueueFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "a queue of witan has failed or stalled tasks, a failing schedule or no worker"}
  - interval: 1m
    input_series:
      - series: 'witan_tasks_stalled{job="witan", instance="n1", reason="stuck"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanTasksStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, reason: stuck}
            exp_annotations: {summary: "due tasks of witan do not start: stuck"}
  - interval: 1m
    input_series:
      - series: 'witan_schedules_stopped{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanScheduleStopped
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "a schedule of witan makes no tasks"}
  - interval: 1m
    input_series:
      - series: 'witan_partitions_at_risk{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanDataAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "a partition of a placement of witan may lack acknowledged writes"}
  - interval: 1m
    input_series:
      - series: 'witan_partitions_unavailable{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanPartitionUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "a partition of a placement of witan is not served"}
  - interval: 1m
    input_series:
      - series: 'witan_failing{job="witan", instance="n1", kind="placement"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanReplicasFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "a placement of witan has a problem with its replicas, data, capacity or controller"}
  - interval: 1m
    input_series:
      - series: 'witan_failing{job="witan", instance="n1", kind="configuration"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanConfigurationBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "a program of witan does not use its active configuration"}
  - interval: 1m
    input_series:
      - series: 'witan_survey_incomplete{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanApplicationsUnchecked
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "witan has too many queues, placements or configurations to check them all"}
  - interval: 1m
    input_series:
      - series: 'up{job="witan", instance="n1"}'
        values: 1x30
      - series: 'up{job="witan", instance="n2"}'
        values: 1x30
      - series: 'up{job="witan", instance="n3"}'
        values: 1x30
      - series: 'witan_peer_connected{job="witan", instance="n1", member="b"}'
        values: 1x30
      - series: 'etcd_server_id{job="witan", instance="n2", server_id="b"}'
        values: 1x30
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 1x30
      - series: 'witan_unplanned_elections_total{job="witan", instance="n1"}'
        values: 1x15 2x15
      - series: 'etcd_server_proposals_failed_total{job="witan", instance="n1"}'
        values: 0+1x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="0.008"}'
        values: 0+100x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="1.024"}'
        values: 0+100x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="+Inf"}'
        values: 0+100x30
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="0.008"}'
        values: 0+100x30
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="1.024"}'
        values: 0+100x30
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="witan", instance="n1", le="+Inf"}'
        values: 0+100x30
      - series: 'etcd_server_proposals_applied_total{job="witan", instance="n1"}'
        values: 0+1000x30
      - series: 'etcd_server_proposals_committed_total{job="witan", instance="n2"}'
        values: 500+1000x30
      - series: 'witan_clock_seconds{job="witan", instance="n1"}'
        values: 0+60x30
      - series: 'witan_members{job="witan", instance="n1", role="voter"}'
        values: 3x30
      - series: 'witan_mirror_lag_seconds{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_services_down{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_failing{job="witan", instance="n1", kind="service"}'
        values: 0x30
      - series: 'witan_failing{job="witan", instance="n1", kind="queue"}'
        values: 0x30
      - series: 'witan_partitions_unavailable{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_failing{job="witan", instance="n1", kind="placement"}'
        values: 0x30
      - series: 'witan_failing{job="witan", instance="n1", kind="configuration"}'
        values: 0x30
      - series: 'witan_survey_incomplete{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_tasks_stalled{job="witan", instance="n1", reason="stuck"}'
        values: 0x30
      - series: 'witan_schedules_stopped{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_partitions_at_risk{job="witan", instance="n1"}'
        values: 0x30
    promql_expr_test:
      - {expr: "count_over_time(ALERTS[28m])", eval_time: 28m, exp_samples: []}
