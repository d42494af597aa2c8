{{- if (.Values.serviceAccount).create }}
{{- $own := dict "name" (include "witan.serviceAccount" .) "annotations" (.Values.serviceAccount.annotations | default dict) }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ merge $own (include "witan.metadata" (list . "") | fromYaml) | toJson }}
automountServiceAccountToken: false
{{- end }}
