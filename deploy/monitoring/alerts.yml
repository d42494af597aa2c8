# Alert rules for Prometheus; see docs/operate/monitoring.md#alerts. A cluster is a job whose name begins with "witan".
groups:
  - name: witan
    rules:
      - alert: WitanMembersNotScraped
        expr: >-
          max by (job) (sum by (job, instance) (witan_members{job=~"witan.*"})) > count by (job) (up)
          or absent(up{job=~"witan.*"})
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Prometheus does not scrape all members, so their state is unknown"}
      # The hand-overs of a rolling restart do not count.
      - alert: WitanFrequentElections
        expr: sum by (job) (increase(witan_unplanned_elections_total{job=~"witan.*"}[15m])) > 4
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
      # tests/support/generated_pages.py writes the further rules from src/services/status/conditions.cc.
      - alert: WitanMemberDown
        expr: >-
          up{job=~"witan.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not answer"}
      - alert: WitanDirectoryLost
        expr: >-
          witan_condition{job=~"witan.*", condition="directory_lost"} == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has lost its data directory: see witan status before you stop it"}
      - alert: WitanDiskHangs
        expr: >-
          witan_condition{job=~"witan.*", condition="disk_hangs"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "the disk of {{ $labels.instance }} finishes no write"}
      - alert: WitanMemberStalled
        expr: >-
          witan_condition{job=~"witan.*", condition="member_stalled"} == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} makes no progress: {{ $labels.cause }}"}
      - alert: WitanFollowerStalled
        expr: >-
          max by (job, condition, member) (witan_condition{job=~"witan.*", condition="follower_stalled"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "member {{ $labels.member }} stores none of the waiting writes"}
      - alert: WitanNoLeader
        expr: >-
          witan_condition{job=~"witan.*", condition="no_leader"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no leader"}
      - alert: WitanClientsRejected
        expr: >-
          witan_condition{job=~"witan.*", condition="remote_clients_rejected"} == 1
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} rejects the clients of other machines"}
      - alert: WitanWrongClock
        expr: >-
          abs(witan_clock_seconds{job=~"witan.*"} - timestamp(witan_clock_seconds{job=~"witan.*"})) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the clock of {{ $labels.instance }} differs from Prometheus'"}
      - alert: WitanCertificateExpired
        expr: >-
          witan_condition{job=~"witan.*", condition="certificate_expired"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "a certificate of {{ $labels.instance }} has expired"}
      - alert: WitanWrongDatacenter
        expr: >-
          witan_condition{job=~"witan.*", condition="datacenter_contradicted"} == 1
        for: 15m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} is set up for another datacenter"}
      - alert: WitanAlarm
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition=~"alarm_nospace|alarm_corrupt"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "an alarm of {{ $labels.job }} refuses writes"}
      - alert: WitanTwoClusters
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition="two_clusters"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "two clusters serve at the seeds of {{ $labels.job }}"}
      - alert: WitanPeerUnreachable
        expr: >-
          witan_peer_connected{job=~"witan.*"} == 0 and on (job, member) label_replace(etcd_server_id, "member", "$1",
          "server_id", "0*(.+)")
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not reach the running member {{ $labels.member }}"}
      - alert: WitanClusterDown
        expr: >-
          max by (job) (up{job=~"witan.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "No member of {{ $labels.job }} answers"}
      - alert: WitanSeedHasOtherKey
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition="seed_has_other_key"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "a server with another cluster key runs at the seeds of {{ $labels.job }}"}
      - alert: WitanEvenVoters
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition="even_voters"}) == 1
        for: 15m
        labels: {severity: info}
        annotations: {summary: "{{ $labels.job }} has an even number of voters"}
      - alert: WitanSettingsDiffer
        expr: >-
          count by (job, setting) (count by (job, setting, value) (witan_setting{job=~"witan.*"})) > 1
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "the members of {{ $labels.job }} differ in --{{ $labels.setting }}"}
      - alert: WitanSlowDisk
        expr: >-
          witan_condition{job=~"witan.*", condition="slow_disk"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the disk of {{ $labels.instance }} is slow"}
      - alert: WitanDiskNearlyFull
        expr: >-
          witan_condition{job=~"witan.*", condition=~"disk_nearly_full|inodes_nearly_exhausted"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the disk of {{ $labels.instance }} is nearly full"}
      - alert: WitanFilesNearlyExhausted
        expr: >-
          witan_condition{job=~"witan.*", condition="files_nearly_exhausted"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses more than 70 % of its file descriptors"}
      - alert: WitanQuotaNearlyFull
        expr: >-
          witan_condition{job=~"witan.*", condition="quota_nearly_full"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the data of {{ $labels.instance }} takes more than 80 % of the memory quota"}
      - alert: WitanPrefixNearlyFull
        expr: >-
          max by (job, condition, prefix, resource) (witan_condition{job=~"witan.*", condition="prefix_nearly_full"}) ==
          1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.prefix }} uses at least 90 % of its quota of {{ $labels.resource }}"}
      - alert: WitanMemberWarns
        expr: >-
          witan_condition{job=~"witan.*",
          condition=~"memory_limit|timestamps_ahead|log_lost|audit_log_lost|replay_unchecked|files_damaged|port_closed|certificates_not_reloaded|definitions_not_loaded|watch_fails|members_file_unreadable|removal_waits|key_server_fails|mesh_authority_outdated|secondary_is_open|settings_not_stored|root_password_reset"}
          == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has the condition {{ $labels.condition }}"}
      - alert: WitanBackupOld
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition="backup_old"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the newest backup of {{ $labels.job }} is older than a day"}
      - alert: WitanCertificateExpires
        expr: >-
          witan_condition{job=~"witan.*", condition="certificate_expires", urgent="true"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "a certificate of {{ $labels.instance }} expires within 14 days"}
      - alert: WitanDnsTokenUnusable
        expr: >-
          witan_condition{job=~"witan.*", condition="dns_token_unusable"} == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "DNS at {{ $labels.instance }} finds no services, because of its token"}
      - alert: WitanMeshSignerExpires
        expr: >-
          witan_condition{job=~"witan.*", condition="mesh_signer_expires"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "the certificate of the mesh's authority at {{ $labels.instance }} expires within 14 days"}
      - alert: WitanMeshCannotSign
        expr: >-
          witan_condition{job=~"witan.*", condition="mesh_cannot_sign"} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot sign certificates"}
      - alert: WitanDatacenterUnreachable
        expr: >-
          witan_condition{job=~"witan.*", condition="datacenter_unreachable"} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} reaches no server of {{ $labels.datacenter }}"}
      - alert: WitanReplicationBehind
        expr: >-
          witan_condition{job=~"witan.*", condition="replication_fails"} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the tokens and intentions of {{ $labels.job }} are not up to date"}
      - alert: WitanPrimariesDiffer
        expr: >-
          max by (job, condition, datacenter) (witan_condition{job=~"witan.*", condition="primaries_differ"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} and {{ $labels.datacenter }} have different primary datacenters"}
      - alert: WitanNoFailover
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*",
          condition=~"failover_denied|failover_without_target"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "a prepared query of {{ $labels.job }} cannot fail over"}
      - alert: WitanProcessFails
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*",
          condition=~"agent_silent|agent_warns|proxy_silent|proxy_warns|archiver_silent|archiver_warns|mirror_silent|mirror_warns|mirror_conflicts"})
          == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} has the condition {{ $labels.condition }}"}
      - alert: WitanNoBackup
        expr: >-
          max by (job, condition) (witan_condition{job=~"witan.*", condition="no_backup"}) == 1
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} has no backup since its founding or restore"}
