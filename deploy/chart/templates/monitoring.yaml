{{- /* The alerts and the dashboard take each job whose name begins with "witan" for one cluster. */ -}}
{{- $job := printf "witan/%s/%s" .Release.Namespace (include "witan.name" $) }}
{{- $metadata := merge (include "witan.metadata" (list . "") | fromYaml) (dict "labels" .Values.monitoring.labels) }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector:
    matchLabels:
      {{- include "witan.memberLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        # A pod's address changes at each start, which would begin the waiting time of every alert again.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec:
  {{- /* An AlertmanagerConfig gets only the alerts with its own namespace, and an aggregation drops that label. */}}
  {{- $namespace := printf "namespace: %q" .Release.Namespace }}
  {{- $rules := .Files.Get "files/alerts.yml" | replace `job=~"witan.*"` (printf "job=%q" $job) }}
  {{- $rules | replace "labels: {" (printf "labels: {%s, " $namespace) | nindent 2 }}
  {{- if .Values.replicas }}
        # Prometheus forgets a pod that does not run, so WitanClusterDown would stay silent.
        - alert: WitanNoPods
          expr: absent(up{job={{ quote $job }}})
          for: 2m
          labels: {severity: critical, {{ $namespace }}}
          annotations: {summary: "No pod of {{ $job }} runs"}
  {{- end }}
  {{- if and .Values.replicas .Values.archive.to }}
        # WitanBackupOld and WitanNoBackup, with the limits for a continuous backup.
        - alert: WitanArchiverBehind
          expr: >-
            max by (job) (witan_backup_age_seconds{job={{ quote $job }}} unless etcd_server_has_leader == 0)
            > {{ .Values.archive.maxAgeSeconds | default 300 | int }}
            or (count by (job) (witan_members{job={{ quote $job }}}) unless on (job) witan_backup_age_seconds)
          for: 5m
          labels: {severity: warning, {{ $namespace }}}
          annotations: {summary: "The archiver of {{ $job }} stores no changes: read its log"}
  {{- end }}
{{- end }}
