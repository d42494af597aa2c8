{{- define "witan.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Selectors and claims cannot be changed later, so no label has a version. */}}
{{- define "witan.labels" -}}
app.kubernetes.io/name: witan
app.kubernetes.io/instance: {{ include "witan.name" . | quote }}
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
name: {{ print (include "witan.name" (first .)) (last .) | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "witan.labels" (first .) | nindent 2 }}
{{- end }}

{{- define "witan.secret" -}}
{{ .Values.existingSecret | default (include "witan.name" $) | quote }}
{{- end }}

{{/* Empty for the default account. `helm upgrade --reuse-values` from an earlier chart has no value serviceAccount. */}}
{{- define "witan.serviceAccount" -}}
{{ .Values.serviceAccountName | default (and (.Values.serviceAccount).create (include "witan.name" .)) | default "" }}
{{- end }}

{{/* Each name by which a client may reach a member: both Services and the pod, in all their lengths. */}}
{{- define "witan.certHosts" -}}
{{- $hosts := .Values.certHosts | default list }}
{{- $service := include "witan.name" . }}
{{- $namespace := print "." .Release.Namespace }}
{{- range $name := list $service (print $service "-members") (print "$(POD_NAME)." $service "-members") }}
  {{- range list "" $namespace (print $namespace ".svc") (print $namespace ".svc." $.Values.clusterDomain) }}
    {{- $hosts = append $hosts (print $name .) }}
  {{- end }}
{{- end }}
{{- join "," $hosts }}
{{- end }}
