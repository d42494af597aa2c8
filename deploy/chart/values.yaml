# docs/operate/kubernetes.md has the procedures.

# Required: the image of `./dev package`, under the name by which your nodes find it. Either "NAME:TAG", or
# {repository: NAME, tag: TAG}, where the default tag is the chart's appVersion.
# image:
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Replaces the name of the release in the names of all objects, as a subchart needs.
fullnameOverride: ""

# The Secret with the file of `witan init` as its key cluster.secret, and optionally with a key dns-token.
# Default: the name of the release.
existingSecret: ""

# To grow, raise both numbers. To shrink, lower `members` first, and `replicas` when the members are gone.
members: 3
replicas: 3  # pods; 0 pauses the cluster

# Empty pods bootstrap a cluster only within a day after `witan init`. For a later installation, set this to true once.
mayFound: null
# After the loss of most volumes: SURVIVOR:CLUSTER, such as witan-2:8e9e05c52164694d.
recover: ""

# Further flags of `witan serve` without their dashes, such as {log-format: json}.
settings: {}
clusterDomain: cluster.local
# Further names in the members' certificates, such as that of a load balancer.
certHosts: []

service:
  type: ClusterIP
  annotations: {}

# Kubernetes refuses a later change of these two.
storage:
  size: 10Gi
  className: ""  # default: the cluster's default class

# The data may take half of the memory limit.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Each is `required` or `preferred`.
spread:
  nodes: required  # no two members on one node
  zones: preferred  # equally many members in each zone

# With OnDelete, you restart the pods yourself.
updateStrategy: RollingUpdate

# Both need the Prometheus Operator.
monitoring:
  podMonitor: false
  alerts: false
  labels: {}  # by which your Prometheus selects them

archive:
  to: ""  # s3://BUCKET/PREFIX, or a folder of extraVolumeMounts; empty: no archiver
  settings: {}  # further flags of `witan archive`, such as {keep: 14d}
  # Default: requests of 50m and 128Mi, and no limit, because a full backup needs as much memory as a member.
  resources: {}
  maxAgeSeconds: 300  # of the newest backup, for the alert WitanArchiverBehind; raise it with settings.interval

# Members with empty volumes found their cluster from this archive or backup.
restore:
  from: ""
  to: ""  # a revision or a time; default: the newest moment
  history: ""  # needed if the archive has several

# For the archiver and the restore.
backups:
  credentialsSecret: ""  # a Secret with variables such as AWS_ENDPOINT_URL and AWS_ACCESS_KEY_ID
  keySecret: ""  # a Secret with the file of `witan key` as its key archive.key

# The rest applies to the members and to the archiver.
podSecurityContext:
  runAsNonRoot: true
  fsGroup: 10001  # set this to null where the platform assigns the group, as OpenShift does
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
serviceAccountName: ""
serviceAccount:
  create: false  # under serviceAccountName, or else under the name of the release
  annotations: {}  # such as the role of a web identity
affinity: {}  # for the members, in addition to `spread`
priorityClassName: ""
nodeSelector: {}
tolerations: []
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []  # all pods mount them, so a claim needs ReadWriteMany
extraVolumeMounts: []
