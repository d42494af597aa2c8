{{- /* Refuses values that contradict each other. The schema sees only one value at a time. */ -}}
{{- $members := int .Values.members }}
{{- $replicas := int .Values.replicas }}
{{- if and $replicas (lt $replicas $members) }}
  {{- fail (print "`replicas` is below `members`. To grow, raise both. To shrink, lower only `members` first, "
                  "and `replicas` when `witan member list` lacks the others") }}
{{- end }}

{{- with .Values.recover }}
  {{- $pods := printf "^%s-[0-%d]:" (include "witan.name" $) (sub $members 1) }}
  {{- if not (regexMatch $pods .) }}{{ fail (printf "`recover` must name the pod of a member, as in %s" $pods) }}{{ end }}
{{- end }}

{{- if and (or .Values.restore.to .Values.restore.history) (not .Values.restore.from) }}
  {{- fail "restore.to and restore.history need restore.from" }}
{{- end }}
{{- if and .Values.restore.from (kindIs "bool" .Values.mayFound) (not .Values.mayFound) }}
  {{- fail "mayFound=false forbids a restore: remove it; after the restore, remove restore.from" }}
{{- end }}

{{- range $place := list .Values.archive.to .Values.restore.from | compact }}
  {{- $lasts := hasPrefix "s3://" $place }}
  {{- range $.Values.extraVolumeMounts }}
    {{- $lasts = or $lasts (hasPrefix (print (clean .mountPath) "/") (print (clean $place) "/")) }}
  {{- end }}
  {{- if not $lasts }}
    {{- fail (print $place " would end with its pod: name s3://BUCKET/PREFIX, or a folder of extraVolumeMounts") }}
  {{- end }}
{{- end }}

{{- if hasKey (.Values.settings | default dict) "spare" }}
  {{- fail "the chart has no spares, because a new pod replaces a lost member: remove settings.spare" }}
{{- end }}
