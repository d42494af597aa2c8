# For `promtool test rules`. Each alert fires on a sick member, and no alert fires on the series of a healthy one.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="witan", instance="n1"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "n1 does not answer"}
      - eval_time: 3m
        alertname: WitanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "No member of witan answers"}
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
      - series: 'witan_peer_connected{job="witan", instance="n1", member="b"}'
        values: 0x30
      - series: 'witan_peer_connected{job="witan", instance="n1", member="dead"}'
        values: 0x30
      - series: 'etcd_server_id{job="witan", instance="n2", server_id="b"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanPeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1, member: b}
            exp_annotations: {summary: "n1 does not reach the running member b"}
  - interval: 1m
    input_series:
      - series: 'etcd_server_has_leader{job="witan", instance="n1"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: witan, instance: n1}
            exp_annotations: {summary: "n1 has no leader"}
  - interval: 1m
    input_series:
      - series: 'witan_member_stalled{job="witan", instance="n1", cause="no_forwarding"}'
        values: 1x30
      - series: 'witan_member_stalled{job="witan", instance="n2", cause="no_leader"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 2m
        alertname: WitanMemberStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1, cause: no_forwarding}
            exp_annotations: {summary: "n1 makes no progress: no_forwarding"}
  - interval: 1m
    input_series:
      - series: 'witan_other_cluster_serves{job="witan", instance="n1", address="10.0.0.2:2380", cluster="ab"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 2m
        alertname: WitanTwoClusters
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "two clusters serve at the seeds of witan"}
  - interval: 1m
    input_series:
      - series: 'witan_seed_has_other_key{job="witan", instance="n1", address="10.0.0.9:2380"}'
        values: '1x3'
    alert_rule_test:
      - eval_time: 2m
        alertname: WitanSeedHasOtherKey
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "a server with another cluster key runs at the seeds of witan"}
  - interval: 1m
    input_series:
      - series: 'witan_alarms{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanAlarm
        exp_alerts:
          - exp_labels: {severity: critical, job: witan}
            exp_annotations: {summary: "an alarm of witan refuses writes"}
  - interval: 1m
    input_series:
      - series: 'etcd_server_leader_changes_seen_total{job="witan", instance="n1"}'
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
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="0.008"}'
        values: 0+0x30
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="1.024"}'
        values: 0+100x30
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the disk of n1 is slow"}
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
      - series: 'witan_history_bytes{job="witan", instance="n1"}'
        values: 1x30
      - series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="witan", instance="n1"}'
        values: 89x30
      - series: 'etcd_server_quota_backend_bytes{job="witan", instance="n1"}'
        values: 100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanQuotaNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the data of n1 takes more than 80 % of the memory quota"}
  - interval: 1m
    input_series:
      - series: 'witan_prefix_quota_used{job="witan", instance="n1", prefix="/a/", resource="keys"}'
        values: 95x30
      - series: 'witan_prefix_quota_limit{job="witan", instance="n1", prefix="/a/", resource="keys"}'
        values: 100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanPrefixNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, prefix: /a/, resource: keys}
            exp_annotations: {summary: "/a/ uses more than 90 % of its quota of keys"}
  - interval: 1m
    input_series:
      - series: 'witan_disk_wait_seconds{job="witan", instance="n1"}'
        values: 0+60x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanDiskHangs
        exp_alerts:
          - exp_labels: {severity: critical, job: witan, instance: n1}
            exp_annotations: {summary: "the disk of n1 finishes no write"}
  - interval: 1m
    input_series:
      - series: 'witan_data_directory_lost{job="witan", instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 1m
        alertname: WitanDirectoryLost
        exp_alerts:
          - exp_labels: {severity: critical, job: witan, instance: n1}
            exp_annotations: {summary: "n1 has lost its data directory: see witan status before you stop it"}
  - interval: 1m
    input_series:
      - series: 'witan_follower_wait_seconds{job="witan", instance="n1", member="a1"}'
        values: 0+60x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanFollowerStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, member: a1}
            exp_annotations: {summary: "member a1 stores none of the waiting writes"}
  - interval: 1m
    input_series:
      - series: 'witan_disk_free_bytes{job="witan", instance="n1"}'
        values: 5x30
      - series: 'witan_disk_size_bytes{job="witan", instance="n1"}'
        values: 100x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the disk of n1 is more than 90 % full"}
  - interval: 1m
    input_series:
      - series: 'witan_members{job="witan", instance="n1", role="voter"}'
        values: 3x65
      - series: 'witan_members{job="witan2", instance="n1", role="voter"}'
        values: 3x65
      - series: 'witan_backup_age_seconds{job="witan2", instance="n1"}'
        values: 5x65
    alert_rule_test:
      - eval_time: 62m
        alertname: WitanNoBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "witan has no backup since its founding or restore"}
  - interval: 1m
    input_series:
      - series: 'witan_backup_age_seconds{job="witan", instance="n1"}'
        values: 100000x30
      - series: 'witan_backup_age_seconds{job="witan", instance="clock-behind"}'
        values: 0x30
      - series: 'witan_backup_age_seconds{job="witan2", instance="cut-off"}'
        values: 100000x30
      - series: 'etcd_server_has_leader{job="witan2", instance="cut-off"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: witan}
            exp_annotations: {summary: "the newest backup of witan is older than a day"}
  - interval: 1m
    input_series:
      - series: 'process_open_fds{job="witan", instance="n1"}'
        values: 740x30  # a member refuses clients from 75 % on, and so never has more
      - series: 'process_max_fds{job="witan", instance="n1"}'
        values: 1000x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanFilesNearlyExhausted
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "n1 uses more than 70 % of its file descriptors"}
  - interval: 1m
    input_series:
      - series: 'witan_clock_seconds{job="witan", instance="n1"}'
        values: 5+60x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanWrongClock
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the clock of n1 differs from Prometheus'"}
  - interval: 1m
    input_series:
      - series: 'witan_certificate_expiry_seconds{job="witan", instance="n1"}'
        values: 90000x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "a certificate of n1 expires within 14 days"}
  - interval: 1m
    input_series:
      - series: 'witan_members{job="witan", instance="n1", role="voter"}'
        values: 4x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanEvenVoters
        exp_alerts:
          - exp_labels: {severity: info, job: witan}
            exp_annotations: {summary: "witan has an even number of voters"}
  - interval: 1m
    input_series:
      - series: 'witan_datacenter_reachable{job="witan", instance="n1", datacenter="dc2"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanDatacenterUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1, datacenter: dc2}
            exp_annotations: {summary: "n1 reaches no server of dc2"}
  - interval: 1m
    input_series:
      - series: 'witan_datacenter_replication_age_seconds{job="witan", instance="n1"}'
        values: 0+60x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanReplicationBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the tokens and intentions of witan are not up to date"}
  - interval: 1m
    input_series:
      - series: 'witan_datacenter_has_other_primary{job="witan", instance="n1", datacenter="dc2"}'
        values: '1x7'
    alert_rule_test:
      - eval_time: 6m
        alertname: WitanPrimariesDiffer
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, datacenter: dc2}
            exp_annotations: {summary: "witan and dc2 have different primary datacenters"}
  - interval: 1m
    input_series:
      - series: 'witan_dns_token_unusable{job="witan", instance="n1"}'
        values: '0 1x5'
      - series: 'witan_dns_token_unusable{job="witan", instance="n2"}'
        values: '0x6'
    alert_rule_test:
      - eval_time: 4m
        alertname: WitanDnsTokenUnusable
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "DNS at n1 finds no services, because of its token"}
  - interval: 1m
    input_series:
      - series: 'witan_mesh_signer_expiry_timestamp_seconds{job="witan", instance="n1"}'
        values: 90000x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMeshSignerExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "the certificate of the mesh's authority at n1 expires within 14 days"}
  - interval: 1m
    input_series:
      - series: 'witan_mesh_can_sign{job="witan", instance="n1"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 28m
        alertname: WitanMeshCannotSign
        exp_alerts:
          - exp_labels: {severity: warning, job: witan, instance: n1}
            exp_annotations: {summary: "n1 cannot sign certificates"}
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
      - series: 'witan_alarms{job="witan", instance="n1"}'
        values: 0x30
      - series: 'etcd_server_leader_changes_seen_total{job="witan", instance="n1"}'
        values: 1x15 2x15
      - series: 'etcd_server_proposals_failed_total{job="witan", instance="n1"}'
        values: 0+1x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="0.008"}'
        values: 0+100x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="1.024"}'
        values: 0+100x30
      - series: 'witan_request_duration_seconds_bucket{job="witan", instance="n1", api="etcd", operation="Put", le="+Inf"}'
        values: 0+100x30
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="0.008"}'
        values: 0+100x30
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="1.024"}'
        values: 0+100x30
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="witan", instance="n1", le="+Inf"}'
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
      - series: 'witan_history_bytes{job="witan", instance="n1"}'
        values: 50x30
      - series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="witan", instance="n1"}'
        values: 89x30
      - series: 'etcd_server_quota_backend_bytes{job="witan", instance="n1"}'
        values: 100x30
      - series: 'process_open_fds{job="witan", instance="n1"}'
        values: 100x30
      - series: 'process_max_fds{job="witan", instance="n1"}'
        values: 1000x30
      - series: 'witan_clock_seconds{job="witan", instance="n1"}'
        values: 0+60x30
      - series: 'witan_certificate_expiry_seconds{job="witan", instance="n1"}'
        values: 9000000x30
      - series: 'witan_members{job="witan", instance="n1", role="voter"}'
        values: 3x30
      - series: 'witan_datacenter_reachable{job="witan", instance="n1", datacenter="dc2"}'
        values: 1x30
      - series: 'witan_datacenter_replication_age_seconds{job="witan", instance="n1"}'
        values: 4x30
      - series: 'witan_mesh_signer_expiry_timestamp_seconds{job="witan", instance="n1"}'
        values: 9000000x30
      - series: 'witan_mesh_can_sign{job="witan", instance="n1"}'
        values: 1x30
      - series: 'witan_mirror_lag_seconds{job="witan", instance="n1"}'
        values: 0x30
      - series: 'witan_backup_age_seconds{job="witan", instance="n1"}'
        values: 5x30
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
