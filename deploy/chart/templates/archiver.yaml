{{- if .Values.archive.to }}
{{- $resources := .Values.archive.resources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi")) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "witan.metadata" (list . "-archiver") | nindent 2 }}
spec:
  replicas: {{ min 1 .Values.replicas }}
  strategy: {type: Recreate}  # an archive has one writer
  selector:
    matchLabels:
      {{- include "witan.archiverLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "witan.archiverLabels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "witan") (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "witan.pod" (list . $resources) | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: witan
          {{- include "witan.container" . | nindent 10 }}
          args:
            - archive
            - {{ quote .Values.archive.to }}
            {{- if .Values.backups.keySecret }}
            - --key-file=/etc/witan/archive/archive.key
            {{- end }}
            {{- include "witan.flags" .Values.archive.settings | trim | nindent 12 }}
          env:
            {{- include "witan.env" . | nindent 12 }}
          {{- with .Values.backups.credentialsSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ toJson $resources }}
          volumeMounts:
            {{- if .Values.backups.keySecret }}
            - {name: archive-key, mountPath: /etc/witan/archive, readOnly: true}
            {{- end }}
            {{- include "witan.mounts" . | nindent 12 }}
      volumes:
        {{- if .Values.backups.keySecret }}{{ include "witan.keyVolume" . | nindent 8 }}{{ end }}
        {{- include "witan.volumes" . | nindent 8 }}
{{- end }}
