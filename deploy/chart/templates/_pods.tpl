{{/* The parts that the pods of the members and of the archiver have in common. */}}

{{/*
Turns a map into arguments. Helm reads numbers as floats, and would print 1000000 as 1e+06. It also reads `off` as false.
*/}}
{{- define "witan.flags" -}}
{{- range $name, $value := . }}
{{- if and (regexMatch "-(listen|prefixes)$" $name) (eq (toString $value) "false") }}{{ $value = "off" }}{{ end }}
- {{ printf "--%s=%v" $name (ternary (int64 $value) $value (kindIs "float64" $value)) | quote }}
{{- end }}
{{- end }}

{{- define "witan.container" -}}
{{- $image := .Values.image }}
{{- if kindIs "map" $image }}
  {{- $image = and $image.repository (print $image.repository ":" ($image.tag | default .Chart.AppVersion)) }}
{{- end -}}
image: {{ required "set `image` to the name under which your nodes find the image of ./dev package" $image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
command: [witan]
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "witan.env" -}}
- {name: XDG_CONFIG_HOME, value: /run/witan}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "witan.mounts" -}}
- {name: context, mountPath: /run/witan}
- {name: tmp, mountPath: /tmp}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Witan refuses a key that other users can read, and a Secret's default mode allows that. 288 is 0440. */}}
{{- define "witan.volumes" -}}
- name: cluster
  secret:
    secretName: {{ include "witan.secret" . }}
    items: [{key: cluster.secret, path: cluster.secret}]
    defaultMode: 288
- {name: context, emptyDir: {medium: Memory}}
- {name: tmp, emptyDir: {}}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "witan.keyVolume" -}}
- {name: archive-key, secret: {secretName: {{ quote .Values.backups.keySecret }}, defaultMode: 288}}
{{- end }}

{{/* The argument is a list of the root context and the pod's resources. */}}
{{- define "witan.pod" -}}
{{- $root := first . -}}
automountServiceAccountToken: false
enableServiceLinks: false  # the variables of a Service named witan would begin with WITAN_, as settings do
securityContext: {{ toJson $root.Values.podSecurityContext }}
{{- with include "witan.serviceAccount" $root }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- range $field := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $root.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
initContainers:
  # Writes the operator's context, for the archiver and for commands of `kubectl exec`.
  - name: context
    {{- include "witan.container" $root | nindent 4 }}
    args: [cluster, context, /etc/witan/cluster/cluster.secret]
    env: [{name: XDG_CONFIG_HOME, value: /run/witan}]
    resources: {{ toJson (last .) }}
    volumeMounts:
      - {name: cluster, mountPath: /etc/witan/cluster, readOnly: true}
      - {name: context, mountPath: /run/witan}
{{- end }}
