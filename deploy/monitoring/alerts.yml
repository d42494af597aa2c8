# Alert rules for Prometheus; docs/operate/monitoring.md explains each. A cluster is a job whose name begins with "witan".
groups:
  - name: witan
    rules:
      - alert: WitanMemberDown
        expr: up{job=~"witan.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not answer"}
      # The other critical alerts need a member that still reports.
      - alert: WitanClusterDown
        expr: max by (job) (up{job=~"witan.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "No member of {{ $labels.job }} answers"}
      - alert: WitanMembersNotScraped
        expr: >-
          max by (job) (sum by (job, instance) (witan_members{job=~"witan.*"})) > count by (job) (up)
          or absent(up{job=~"witan.*"})
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Prometheus does not scrape all members, so their state is unknown"}
      # A dead member has its own alert, so only links to members that Prometheus reaches count.
      - alert: WitanPeerUnreachable
        expr: >-
          witan_peer_connected{job=~"witan.*"} == 0
          and on (job, member) label_replace(etcd_server_id, "member", "$1", "server_id", "0*(.+)")
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not reach the running member {{ $labels.member }}"}
      - alert: WitanNoLeader
        expr: etcd_server_has_leader{job=~"witan.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no leader"}
      # The causes that are left out have alerts of their own.
      - alert: WitanMemberStalled
        expr: witan_member_stalled{job=~"witan.*", cause!~"no_leader|disk"} == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} makes no progress: {{ $labels.cause }}"}
      - alert: WitanTwoClusters
        expr: max by (job) (witan_other_cluster_serves{job=~"witan.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "two clusters serve at the seeds of {{ $labels.job }}"}
      - alert: WitanSeedHasOtherKey
        expr: max by (job) (witan_seed_has_other_key{job=~"witan.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "a server with another cluster key runs at the seeds of {{ $labels.job }}"}
      - alert: WitanAlarm
        expr: max by (job) (witan_alarms{job=~"witan.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "an alarm of {{ $labels.job }} refuses writes"}
      - alert: WitanFrequentElections
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~"witan.*"}[15m])) > 4
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the leader of {{ $labels.job }} changes often"}
      - alert: WitanFailedWrites
        expr: rate(etcd_server_proposals_failed_total{job=~"witan.*"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "writes at {{ $labels.instance }} fail"}
      - alert: WitanSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, api, le)
          (rate(witan_request_duration_seconds_bucket{job=~"witan.*", operation!~"Authenticate|User.*|Hash.*"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "requests of the API {{ $labels.api }} at {{ $labels.instance }} are slow"}
      - alert: WitanSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~"witan.*"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the disk of {{ $labels.instance }} is slow"}
      - alert: WitanSlowPeers
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~"witan.*"}[5m]))) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the other members answer {{ $labels.instance }} slowly"}
      - alert: WitanMemberBehind
        expr: >-
          max by (job) (etcd_server_proposals_committed_total{job=~"witan.*"} offset 1m)
          > on (job) group_right etcd_server_proposals_applied_total{job=~"witan.*"}
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is more than a minute behind"}
      - alert: WitanQuotaNearlyFull
        expr: >-
          (etcd_mvcc_db_total_size_in_use_in_bytes{job=~"witan.*"} - witan_history_bytes)
          / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the data of {{ $labels.instance }} takes more than 80 % of the memory quota"}
      - alert: WitanPrefixNearlyFull
        expr: max by (job, prefix, resource) (witan_prefix_quota_used{job=~"witan.*"} / witan_prefix_quota_limit) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.prefix }} uses more than 90 % of its quota of {{ $labels.resource }}"}
      - alert: WitanDiskHangs
        expr: witan_disk_wait_seconds{job=~"witan.*"} > 5
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "the disk of {{ $labels.instance }} finishes no write"}
      - alert: WitanDirectoryLost
        expr: witan_data_directory_lost{job=~"witan.*"} == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has lost its data directory: see witan status before you stop it"}
      - alert: WitanFollowerStalled
        expr: max by (job, member) (witan_follower_wait_seconds{job=~"witan.*"}) > 5
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "member {{ $labels.member }} stores none of the waiting writes"}
      - alert: WitanDiskNearlyFull
        expr: witan_disk_free_bytes{job=~"witan.*"} / witan_disk_size_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the disk of {{ $labels.instance }} is more than 90 % full"}
      - alert: WitanNoBackup
        expr: count by (job) (witan_members{job=~"witan.*"}) unless on (job) witan_backup_age_seconds
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} has no backup since its founding or restore"}
      # The highest age counts, so that one member with a wrong clock cannot hide an old backup. A member without a
      # leader is left out, because it receives no notes of new backups.
      - alert: WitanBackupOld
        expr: max by (job) (witan_backup_age_seconds{job=~"witan.*"} unless etcd_server_has_leader == 0) > 25 * 3600
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the newest backup of {{ $labels.job }} is older than a day"}
      - alert: WitanFilesNearlyExhausted
        expr: process_open_fds{job=~"witan.*"} / process_max_fds > 0.7
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses more than 70 % of its file descriptors"}
      - alert: WitanWrongClock
        expr: abs(witan_clock_seconds{job=~"witan.*"} - timestamp(witan_clock_seconds{job=~"witan.*"})) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the clock of {{ $labels.instance }} differs from Prometheus'"}
      - alert: WitanCertificateExpires
        expr: min by (job, instance) (witan_certificate_expiry_seconds{job=~"witan.*"}) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "a certificate of {{ $labels.instance }} expires within 14 days"}
      - alert: WitanEvenVoters
        expr: max by (job) (witan_members{job=~"witan.*", role="voter"}) % 2 == 0
        for: 15m
        labels: {severity: info}
        annotations: {summary: "{{ $labels.job }} has an even number of voters"}
      - alert: WitanDatacenterUnreachable
        expr: witan_datacenter_reachable{job=~"witan.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} reaches no server of {{ $labels.datacenter }}"}
      - alert: WitanReplicationBehind
        expr: witan_datacenter_replication_age_seconds{job=~"witan.*"} > 60
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the tokens and intentions of {{ $labels.job }} are not up to date"}
      - alert: WitanPrimariesDiffer
        expr: max by (job, datacenter) (witan_datacenter_has_other_primary{job=~"witan.*"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} and {{ $labels.datacenter }} have different primary datacenters"}
      - alert: WitanDnsTokenUnusable
        expr: witan_dns_token_unusable{job=~"witan.*"} == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "DNS at {{ $labels.instance }} finds no services, because of its token"}
      - alert: WitanMeshSignerExpires
        expr: witan_mesh_signer_expiry_timestamp_seconds{job=~"witan.*"} - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the certificate of the mesh's authority at {{ $labels.instance }} expires within 14 days"}
      - alert: WitanMeshCannotSign
        expr: witan_mesh_can_sign{job=~"witan.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot sign certificates"}
      - alert: WitanMirrorBehind
        expr: witan_mirror_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the copy of the mirror {{ $labels.instance }} is more than a minute old"}
      # Each member counts the same applications. A member without a leader is left out, because its data may be old.
      - alert: WitanServiceDown
        expr: max by (job) (witan_services_down{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "a service of {{ $labels.job }} has only critical instances, or all have crashed"}
      - alert: WitanInstancesFailing
        expr: max by (job) (witan_failing{job=~"witan.*", kind="service"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 15m
        labels: {severity: info}
        annotations: {summary: "a service of {{ $labels.job }} has a critical or unchecked instance, or has vanished"}
      - alert: WitanQueueFailing
        expr: max by (job) (witan_failing{job=~"witan.*", kind="queue"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "a queue of {{ $labels.job }} has failed or stalled tasks, a failing schedule or no worker"}
      - alert: WitanTasksStalled
        expr: max by (job, reason) (witan_tasks_stalled{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "due tasks of {{ $labels.job }} do not start: {{ $labels.reason }}"}
      - alert: WitanScheduleStopped
        expr: max by (job) (witan_schedules_stopped{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "a schedule of {{ $labels.job }} makes no tasks"}
      - alert: WitanDataAtRisk
        expr: max by (job) (witan_partitions_at_risk{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "a partition of a placement of {{ $labels.job }} may lack acknowledged writes"}
      - alert: WitanPartitionUnavailable
        expr: max by (job) (witan_partitions_unavailable{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "a partition of a placement of {{ $labels.job }} is not served"}
      - alert: WitanReplicasFailing
        expr: max by (job) (witan_failing{job=~"witan.*", kind="placement"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "a placement of {{ $labels.job }} has a problem with its replicas, data, capacity or controller"}
      - alert: WitanConfigurationBehind
        expr: max by (job) (witan_failing{job=~"witan.*", kind="configuration"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "a program of {{ $labels.job }} does not use its active configuration"}
      - alert: WitanApplicationsUnchecked
        expr: max by (job) (witan_survey_incomplete{job=~"witan.*"} and on (job, instance) etcd_server_has_leader == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} has too many queues, placements or configurations to check them all"}
