{{/* Selectors and claims cannot be changed later, so no label has a version. */}}
{{- define "witan.labels" -}}
app.kubernetes.io/name: witan
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "witan.memberLabels" -}}
{{ include "witan.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "witan.archiverLabels" -}}
{{ include "witan.labels" . }}
app.kubernetes.io/component: archiver
{{- end }}

{{/* The metadata of an object. The argument is a list of the root context and the end of the object's name. */}}
{{- define "witan.metadata" -}}
name: {{ print (first .).Release.Name (last .) | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "witan.labels" (first .) | nindent 2 }}
{{- end }}

{{- define "witan.secret" -}}
{{ .Values.existingSecret | default .Release.Name | quote }}
{{- end }}

{{/* Each name by which a client may reach a member: both Services and the pod, in all their lengths. */}}
{{- define "witan.certHosts" -}}
{{- $hosts := .Values.certHosts }}
{{- $namespace := .Release.Namespace }}
{{- range $name := list .Release.Name (print .Release.Name "-members") (print "$(POD_NAME)." .Release.Name "-members") }}
  {{- range list "" (print "." $namespace) (print "." $namespace ".svc") (print "." $namespace ".svc." $.Values.clusterDomain) }}
    {{- $hosts = append $hosts (print $name .) }}
  {{- end }}
{{- end }}
{{- join "," $hosts }}
{{- end }}
