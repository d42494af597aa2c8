# The seed of the cluster file.
apiVersion: v1
kind: Service
metadata:
  {{- include "witan.metadata" (list . "-members") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members become ready only after they have found each other
  selector:
    {{- include "witan.memberLabels" . | nindent 4 }}
  ports:
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
# Leads clients to the members that are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "witan.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "witan.memberLabels" . | nindent 4 }}
  ports:
    - {name: etcd, port: 2379}
    - {name: zookeeper, port: 2181}
    - {name: consul, port: 8500}
---
# DNS asks for no credentials, so `service.type` must not publish it.
apiVersion: v1
kind: Service
metadata:
  {{- include "witan.metadata" (list . "-dns") | nindent 2 }}
spec:
  selector:
    {{- include "witan.memberLabels" . | nindent 4 }}
  ports:
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
