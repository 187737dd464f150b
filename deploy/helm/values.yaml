# The manual is deploy/docs/helm.md.

# The number of pods, 1 to 16. Three tolerate one failure, and five tolerate two. A change restarts no pod.
replicas: 3
# How many of the pods, counted from pod 0, are members; 0 means all. Only needed to remove half of the pods or more.
members: 0

# Build the image from deploy/Containerfile, and push it to your registry.
image:
  repository: conuredb
  tag: ""  # default: the appVersion of the chart
  pullPolicy: IfNotPresent
  pullSecrets: []  # names

# The name of the StatefulSet and of the Service for clients. Default: RELEASE-conuredb. It cannot change later.
fullnameOverride: ""
clusterDomain: cluster.local
# Up to 12 more names or IPv4 addresses under which clients reach the Service, such as a load balancer's.
hosts: []

# Keys of deploy/docs/configuration.md. The chart itself sets those for names, addresses and files.
settings:
  follower_mode: forward  # clients outside Kubernetes cannot follow a redirect to a pod
  http_processes: 2  # the default depends on the cores and the memory limit, and is at most 4
  etcd_processes: 2  # a memory limit must provide 64Mi for each of these processes

# A Secret with `cluster.key` and `token`. Default: the chart generates NAME-auth.
existingSecret: ""

tls:
  # Without TLS, the nodes run with `insecure`, and tokens are sent in plaintext. Peers stay encrypted.
  enabled: true
  # A Secret with `tls.crt`, `tls.key` and `ca.crt`, for NAME.NAMESPACE.svc and *.NAME-peers.NAMESPACE.svc.CLUSTERDOMAIN.
  # Default: the chart generates NAME-ca and NAME-tls, valid for ten years. To renew, delete NAME-tls and upgrade.
  existingSecret: ""
  # mTLS: clients need a certificate of `ca.crt`, in addition to a token. The chart generates one in NAME-client, unless
  # existingSecret is set; `tls.crt` must then allow both serverAuth and clientAuth.
  clientAuth: false

etcd:
  enabled: false  # serves etcd's API on port 2379

service:
  type: ClusterIP
  annotations: {}

# The data volume of each pod. Kubernetes does not allow changing these after the installation.
storage:
  size: 10Gi
  className: ""  # default: that of the Kubernetes cluster

# Continuous backup to /var/backups/conuredb. Each pod writes up to settings.backup_size, by default 10GiB.
backup:
  enabled: false
  # A ReadWriteMany claim for all pods. Default: one claim for each pod, which is possible only at the installation.
  existingClaim: ""
  size: 20Gi
  className: ""

# Creates the cluster from a backup. It has no effect on a cluster that exists; remove it after the installation.
restore:
  existingClaim: ""  # all pods mount it; if it is ReadWriteOnce, install with one replica
  path: ""  # in the claim: a backup file, an etcd snapshot, or one pod's directory of a continuous backup
  at: ""  # for a continuous backup: a revision or a time, as a string

# New pods start no node, so that `conure-launch recover` can use their volumes.
maintenance: false

# How long a terminating pod keeps running while the quorum needs it. The grace period is two minutes longer.
# Keep it low with Karpenter, which deletes the pod a whole grace period before a machine's deadline, even against the
# disruption budget, and also waits that long for the pod of a dead machine.
# To end one pod's wait, run `kubectl exec POD -- sh -c 'kill 1'`. The cluster then has no quorum until a pod returns, but
# loses no acknowledged write. Pods that are deleted together do not wait for each other.
quorumWaitSeconds: 480

# Only the pods of this release may reach the Raft port.
networkPolicy:
  enabled: false
  # Who else may reach the HTTP and etcd ports, as `from` of a NetworkPolicy. Include Prometheus. Default: everybody.
  #   - podSelector: {matchLabels: {app: shop}}
  #   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  clients: []

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # Required: a Secret whose `token` Prometheus sends. Limit that token to a prefix without keys.
  tokenSecret: ""

# `preferred` spreads the pods over machines if possible; `required` never puts two on one machine. Both prefer
# different zones.
spread: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# As in the specification of a pod. The node's container and that for `restore` get the variables and the mounts.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# These containers run first, and should exit on SIGTERM, or they delay a pod's end by the whole grace period.
# For example, Kubernetes does not apply fsGroup to a hostPath volume, so this one gives the volume to the node's user.
# It runs as root, which requires the baseline Pod Security level.
#   extraInitContainers:
#     - name: chown
#       image: registry.example.com/conuredb:TAG
#       command: [chown, "10001:10001", /data]
#       securityContext: {runAsUser: 0, runAsNonRoot: false}
#       volumeMounts: [{name: data, mountPath: /data}]
extraInitContainers: []

resources:
  requests: {cpu: 100m, memory: 256Mi}

# These meet the restricted Pod Security level. If the platform assigns ids, as OpenShift does, set the three to null.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch  # otherwise every start makes all data files accessible to the group
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
