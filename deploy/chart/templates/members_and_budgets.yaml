{{- /*
The wanted members, and the budgets that protect their quorum.

A budget counts ready pods, and only a voter is ready. Of the pods that stay, one may be evicted. A pod that leaves
votes until the leader has removed its member, and is then no longer ready. So it may be evicted only when it is not ready.
The budgets name absolute numbers, so that `kubectl scale` cannot make them forget a voter.
*/ -}}
{{- $members := int .Values.members }}
{{- $replicas := int .Values.replicas }}
{{- $names := list }}
{{- range until $members }}{{ $names = append $names (printf "%s-%d" (include "witan.name" $) .) }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "witan.metadata" (list . "-members") | nindent 2 }}
data:
  members: |
    {{- join "\n" $names | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "witan.metadata" (list . "") | nindent 2 }}
spec:
  minAvailable: {{ sub $members 1 }}
  selector:
    matchLabels:
      {{- include "witan.memberLabels" . | nindent 6 }}
    matchExpressions:
      - {key: statefulset.kubernetes.io/pod-name, operator: In, values: {{ toJson $names }}}
{{- if gt $replicas $members }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "witan.metadata" (list . "-leaving") | nindent 2 }}
spec:
  minAvailable: {{ sub $replicas $members }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "witan.memberLabels" . | nindent 6 }}
    matchExpressions:
      - {key: statefulset.kubernetes.io/pod-name, operator: NotIn, values: {{ toJson $names }}}
{{- end }}
