{{- $flags := dict
  "cluster" "/etc/witan/cluster/cluster.secret"
  "name" "$(POD_NAME)"
  "data-dir" "/var/lib/witan/data"
  "cluster-advertise" "$(POD_IP)"
  "dns-listen" "[$(POD_IP)]:8600"
  "cert-hosts" (include "witan.certHosts" .)
  "members-file" "/etc/witan/members/members" }}
{{- if kindIs "bool" .Values.mayFound }}{{ $_ := set $flags "may-found" .Values.mayFound }}{{ end }}
{{- range $name, $value := .Values.restore }}
  {{- if $value }}{{ $_ := set $flags (print "restore-" $name) $value }}{{ end }}
{{- end }}
{{- with .Values.recover }}{{ $_ := set $flags "recover" . }}{{ end }}
{{- $needsKey := and .Values.restore.from .Values.backups.keySecret }}
{{- if $needsKey }}{{ $_ := set $flags "restore-key-file" "/etc/witan/archive/archive.key" }}{{ end }}
{{- range $name, $value := .Values.settings }}
  {{- if hasKey $flags $name }}{{ fail (printf "the chart sets %s itself: remove it from `settings`" $name) }}{{ end }}
  {{- $_ := set $flags $name $value }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "witan.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ include "witan.name" . }}-members
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel  # one member alone never becomes ready
  updateStrategy:
    type: {{ .Values.updateStrategy }}
    {{- if eq .Values.updateStrategy "RollingUpdate" }}
    rollingUpdate: {partition: 0}  # without this field, a pod that is deleted during a rollout keeps its old settings
    {{- end }}
  selector:
    matchLabels:
      {{- include "witan.memberLabels" . | nindent 6 }}
  # Nothing in the template depends on the number of members, so that growing and shrinking restart no pod.
  template:
    metadata:
      labels: {{ merge (include "witan.memberLabels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "witan") (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "witan.pod" (list . .Values.resources) | nindent 6 }}
      {{- $members := dict "matchLabels" (include "witan.memberLabels" . | fromYaml) }}
      {{- $sameNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
      {{- $strictness := .Values.spread.nodes | default "preferred" }}
      {{- if eq $strictness "preferred" }}{{ $sameNode = dict "weight" 100 "podAffinityTerm" $sameNode }}{{ end }}
      {{- $affinity := deepCopy (.Values.affinity | default dict) }}
      {{- $apart := $affinity.podAntiAffinity | default dict }}
      {{- $rules := print $strictness "DuringSchedulingIgnoredDuringExecution" }}
      {{- $_ := set $apart $rules (append (get $apart $rules | default list) $sameNode) }}
      affinity: {{ set $affinity "podAntiAffinity" $apart | toJson }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {{ toJson $members }}
      containers:
        - name: witan
          {{- include "witan.container" . | nindent 10 }}
          args:
            - serve
            {{- include "witan.flags" $flags | trim | nindent 12 }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: WITAN_DNS_TOKEN
              valueFrom: {secretKeyRef: {name: {{ include "witan.secret" . }}, key: dns-token, optional: true}}
            {{- include "witan.env" . | nindent 12 }}
          {{- if and .Values.restore.from .Values.backups.credentialsSecret }}
          envFrom: [{secretRef: {name: {{ quote .Values.backups.credentialsSecret }}}}]
          {{- end }}
          ports:
            - {name: etcd, containerPort: 2379}
            - {name: zookeeper, containerPort: 2181}
            - {name: consul, containerPort: 8500}
            - {name: dns, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600, protocol: TCP}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:  # allows an hour, because a restart would not shorten the loading of a large store
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:  # passes only for a voter that reaches a quorum
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/witan}
            - {name: cluster, mountPath: /etc/witan/cluster, readOnly: true}
            - {name: members, mountPath: /etc/witan/members, readOnly: true}
            {{- if $needsKey }}
            - {name: archive-key, mountPath: /etc/witan/archive, readOnly: true}
            {{- end }}
            {{- include "witan.mounts" . | nindent 12 }}
      volumes:
        - {name: members, configMap: {name: {{ include "witan.name" . }}-members}}
        {{- if $needsKey }}{{ include "witan.keyVolume" . | nindent 8 }}{{ end }}
        {{- include "witan.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
