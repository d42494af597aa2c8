# Three members with TLS for clients and peers (docs/move/from-etcd.md). For another namespace or domain, replace
# `default` or `cluster.local` below. The chart in deploy/chart serves all three APIs, and repairs itself.
#   witan cert authority
#   witan cert member 'witan=*.witan,*.witan.default.svc,*.witan.default.svc.cluster.local,witan-client,witan-client.default.svc,witan-client.default.svc.cluster.local'
#   witan cert client root
#   kubectl create secret generic witan-tls --from-file=certs/ca.pem --from-file=certs/witan.pem --from-file=certs/witan.key
#   kubectl apply -f deploy/statefulset.yaml
apiVersion: v1
kind: Service
metadata:
  name: witan
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members become ready only after they have found each other
  selector: {app: witan}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
apiVersion: v1
kind: Service
metadata:
  name: witan-client
spec:
  selector: {app: witan}
  ports:
    - {name: client, port: 2379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: witan
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: witan}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: witan
spec:
  serviceName: witan
  replicas: 3
  podManagementPolicy: Parallel  # one member alone never becomes ready
  selector:
    matchLabels: {app: witan}
  template:
    metadata:
      labels: {app: witan}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # the variables for the two services would begin with WITAN_, as settings do
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: witan}
      containers:
        - name: witan
          image: witan  # the name under which your cluster finds the image of ./dev package or deploy/Dockerfile
          imagePullPolicy: IfNotPresent
          command:
            - etcd
            - --name=$(POD_NAME)
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD_NAME).witan.$(POD_NAMESPACE).svc:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).witan:2380
            - --initial-cluster=witan-0=https://witan-0.witan:2380,witan-1=https://witan-1.witan:2380,witan-2=https://witan-2.witan:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --cert-file=/etc/witan/tls/witan.pem
            - --key-file=/etc/witan/tls/witan.key
            - --trusted-ca-file=/etc/witan/tls/ca.pem
            - --peer-cert-file=/etc/witan/tls/witan.pem
            - --peer-key-file=/etc/witan/tls/witan.key
            - --peer-trusted-ca-file=/etc/witan/tls/ca.pem
            - --auto-compaction-retention=1h
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ETCD_INITIAL_CLUSTER_STATE
              value: new  # set to `existing` once the cluster runs
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:  # allows ten minutes to read the data
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:  # data may take half of the memory limit
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/witan}
            - {name: tls, mountPath: /etc/witan/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: witan-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
