# With true, a job checks the brokers' settings before an upgrade, so Helm needs the right to run jobs. The chart always
# refuses values that it would ignore, such as mistyped keys outside `config`.
strict: false

# The number of brokers: 1, or at least 3. Change it here, because `kubectl scale` gives a new pod no settings. After
# raising it, run `ringmq cluster add`. Lower it by one at a time: drain the last broker before, and remove it after.
# A removed broker keeps its volume. If you raise the number again, its pod is ready only after `cluster add`, so run
# `ringmq cluster admit` beforehand if you use `helm upgrade --wait`.
# Upgrade only while all pods are ready, because Kubernetes restarts the last pod even if an earlier one is down.
# With 2, a new topic gets two replicas, and accepts no writes while either pod is down. To give it one instead, set
# config.default_replication_factor to 1.
replicas: 3

# Build the image from the repository's Dockerfile, and push it to a registry of your own.
image:
  repository: ringmq
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

security:
  # on, migrate or off.
  mode: "on"
  # The Secret with the files of the folder `broker` that `ringmq security init` writes. Empty: NAME-security, where
  # NAME is that of the StatefulSet. Brokers reread it without a restart.
  secret: ""
  # A Secret of type kubernetes.io/tls with the brokers' certificate, as cert-manager writes it. The Secret above then
  # needs only cluster.secret and admin.scram, and ca.pem if clients log in with certificates.
  tlsSecret: ""

# Port 11300 for beanstalkd clients, which is closed by default if security is on. The SDK does not need it.
jobs:
  enabled: false
  # Empty: clients need TLS and a certificate. With a name such as User:worker, the port has neither TLS nor a login,
  # and whatever reaches it has that user's rights.
  principal: ""

# Brokers that know their racks spread each partition's replicas over them. Set one of these two.
rack:
  # The pod's label that holds its rack. Kubernetes 1.35 and newer copy topology.kubernetes.io/zone from the node.
  label: ""
  # The rack of each broker, in the order of the pods. This does not place the pods, so name the zones of their volumes.
  # A change of the first restarts all brokers. After changing only another one, delete its pod.
  names: []

# Tiered storage, for topics with remote.storage.enable. Set `store` or `claim`, even for a single broker.
archive:
  # s3://BUCKET/PREFIX. Empty: the folder `ringmq` in the claim below.
  store: ""
  # A Secret with the bucket's variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
  # Brokers read it when they start. A pod has one set of these variables, so with backup.storeSecret too, that key
  # must also read the archive, and this one must also read the backups for a restore.
  storeSecret: ""
  # An existing ReadWriteMany PersistentVolumeClaim, which all brokers and the backup job mount at /archive.
  claim: ""

backup:
  # When a CronJob makes a backup, such as "0 * * * *". Empty: never. A schedule sets alerts.backup_required.
  schedule: ""
  # The number of backups to keep. 0: all.
  keep: 48
  # s3://BUCKET/PREFIX. Empty: the folder `ringmq` in the claim below.
  store: ""
  # A Secret with the bucket's variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
  storeSecret: ""
  # An existing PersistentVolumeClaim, which is mounted at /backups. For a restore, all brokers mount it at once.
  claim: ""
  # With security, the job logs in as this user, who needs the role `backup`.
  username: backup
  # The Secret with that user's `password`, and with `ca.pem`, the CA of the brokers' certificate. Empty: NAME-backup.
  loginSecret: ""
  # Further flags of `ringmq backup create`, such as [--rate, 50MB].
  extraArgs: []
  # Further variables of the job, such as those of a proxy, as in a container's `env`.
  extraEnv: []
  podAnnotations: {}
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    # A backup of several terabytes takes up to 2 GB, and Node.js gives its heap half of the limit.
    limits: { memory: 4Gi }

# Fills the empty volumes of a new release from a backup, using backup.storeSecret or backup.claim.
restore:
  # The id that `ringmq backup list` shows. Remove it when consumers have caught up, because it suspends expiry by age.
  backup: ""
  # Empty: the store of `backup`.
  from: ""

# The listener for clients outside Kubernetes. Each broker gets its own Service, because clients connect to the broker
# that leads a partition.
outside:
  # HOST:PORT at which clients reach each broker, in the order of the pods. Empty: no such listener. A change of
  # the first restarts all brokers. After changing only another one, delete its pod.
  addresses: []
  # LoadBalancer or NodePort. With NodePort, each PORT is a node port.
  type: LoadBalancer
  annotations: {}

# A plain HTTP port, 9100, for Prometheus. With security on it acts as User:prometheus, which needs the role `monitor`.
metrics:
  enabled: false

# Further broker settings, as in a configuration file. They override the chart's own, and `listeners` adds to them.
# An entry with the name of one of the chart's listeners (outside, metrics or jobs) changes that listener, except for
# its protocol and addresses. An example is { name: outside, auth: [certificate], proxies: [10.0.0.0/8] }.
# In an IPv6 cluster, set bind_addr to "::". All ports of the chart then listen on that address.
config:
  # Without this, a pod that has no CPU limit may start a thread for each core of its node, as far as its memory limit
  # allows. Keep it equal to the CPU request, and allow at least 128 MiB for each thread and 128 MiB more.
  threads: 2

# Further flags of `ringmq broker`, such as [--lower-security].
extraArgs: []
# Further variables of the brokers, as in a container's `env`.
extraEnv: []

# The user and group id of all pods. With `auto`, the platform must assign them and an fsGroup, as OpenShift does.
userId: 1000
# An existing service account for all pods, such as one that has a cloud's role for the bucket.
serviceAccountName: ""

# Secrets that `config` refers to, such as those of webhooks. Each appears in /etc/ringmq/secrets/NAME.
secrets: []

# Kubernetes rejects later changes to these. To enlarge a volume, edit its PersistentVolumeClaim.
storage:
  size: 50Gi
  # Empty: the cluster's default class.
  className: ""
# The names of the brokers' claims begin with this. A release that is installed with a new name gets empty volumes, as
# for a restore, and leaves the old ones alone.
volumeName: data

resources:
  requests: { cpu: "2", memory: 1Gi }
  # The page cache counts towards this limit, and serves consumers that lag.
  limits: { memory: 2Gi }

clusterDomain: cluster.local

# These apply to all pods, including those of backups. The chart's own labels cannot be replaced.
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []

# These apply to the brokers.
podAnnotations: {}
# A constraint without a labelSelector counts the brokers of this release.
topologySpreadConstraints: []
# Empty: brokers prefer different nodes and zones.
affinity: {}
