# The number of brokers: 1, or at least 3. Change it here, because `kubectl scale` gives a new pod no settings. After
# raising it, run `ringmq cluster add`. Lower it by one at a time: drain the last broker before, and remove it after.
# A removed broker keeps its volume. If you raise the number again, its pod is ready only after `cluster add`, so run
# `ringmq cluster admit` beforehand if you use `helm upgrade --wait`.
# Upgrade only while all pods are ready, because Kubernetes restarts the last pod even if an earlier one is down.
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
config:
  # Without this, a pod that has no CPU limit starts a thread for each core of its node, as far as its memory limit
  # allows. Keep it equal to the CPU request, and allow at least 128 MiB for each thread and 128 MiB more.
  threads: 2

# Secrets that `config` refers to, such as those of webhooks. Each appears in /etc/ringmq/secrets/NAME.
secrets: []

# Kubernetes rejects later changes to these. To enlarge a volume, edit its PersistentVolumeClaim.
storage:
  size: 50Gi
  # Empty: the cluster's default class.
  className: ""

resources:
  requests: { cpu: "2", memory: 1Gi }
  # The page cache counts towards this limit, and serves consumers that lag.
  limits: { memory: 2Gi }

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Empty: brokers prefer different nodes and zones.
affinity: {}
