# `npm run docs` generates values.schema.json from this file, so each value has a comment and is
# written as JSON on one line. Unknown values are rejected.

# Number of nodes. When it is lowered, the surplus nodes are drained before their pods are deleted.
# @schema {"minimum": 1, "maximum": 100}
replicas: 3
# Name of the resources, instead of one derived from the release. It cannot be changed later.
fullnameOverride: ""
# DNS domain of the Kubernetes cluster.
clusterDomain: "cluster.local"
# Address to listen on: `0.0.0.0`, or `[::]` with IPv6.
# @schema {"enum": ["0.0.0.0", "[::]"]}
listenHost: "0.0.0.0"

image:
  # Image without its tag.
  repository: "ghcr.io/titan-kv/titan"
  # Tag, optionally followed by `@sha256:…`. The default is the chart's `appVersion`.
  tag: ""
  # When to pull the image.
  # @schema {"enum": ["Always", "IfNotPresent", "Never"]}
  pullPolicy: "IfNotPresent"
  # Registry credentials, as `[{name: SECRET}]`.
  pullSecrets: []

# Where keys are indexed: `memory` or `disk`. If empty, each volume keeps its mode.
# @schema {"enum": ["", "memory", "disk"]}
index: ""
# Memory limit of a node, such as `1GiB`: it queues or refuses calls to stay below. The default is the container's limit.
# @schema {"pattern": "^([0-9.]+ ?([KMGT]iB)?)?$"}
maxMemory: ""
# Further server settings in camelCase, such as `{requestTimeout: 30s}`. A change restarts the pods.
settings: {}
# Further environment variables of the nodes, such as `OTEL_EXPORTER_OTLP_ENDPOINT`.
env: []
# CPU and memory of a node.
resources: {"requests": {"cpu": "500m", "memory": "2Gi"}, "limits": {"memory": "2Gi"}}
# CPU and memory of the init, backup, restorer, scale-down and test pods.
jobResources: {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "1Gi"}}
# User, group and volume group of all pods. `false` leaves them to the platform, as OpenShift requires.
# @schema {"type": ["integer", "boolean"], "minimum": 1, "not": {"const": true}}
userId: 1000
# Node selector of all pods.
nodeSelector: {}
# Tolerations of all pods.
tolerations: []

storage:
  # Size of each node's volume. An upgrade cannot change it.
  size: "10Gi"
  # Storage class, if not the default. An upgrade cannot change it.
  className: ""

spread:
  # Whether one pod per machine is `preferred` or `required`.
  # @schema {"enum": ["preferred", "required"]}
  machines: "preferred"
  # Whether an even spread across zones is `preferred` or `required`.
  # @schema {"enum": ["preferred", "required"]}
  zones: "preferred"
  # Label that names the zone: on machines for scheduling, and on pods for `--zone`.
  zoneLabel: "topology.kubernetes.io/zone"

service:
  # Type of the Service for clients, which exposes only the gRPC port.
  # @schema {"enum": ["ClusterIP", "NodePort", "LoadBalancer"]}
  type: "ClusterIP"

disruptionBudget:
  # Allow only one eviction at a time.
  enabled: true

autoscaling:
  # Add nodes when CPU use is high, starting from `replicas`. Nodes are never removed.
  enabled: false
  # Largest number of nodes.
  # @schema {"minimum": 1, "maximum": 100}
  maxReplicas: 10
  # Target for the average CPU use, as a percentage of the request.
  # @schema {"minimum": 1}
  cpuPercent: 140

init:
  # Create the cluster with a Job that runs `titan init`. Only an installation has it, and no upgrade.
  enabled: true

# If no pod is ready, let `helm upgrade` replace all pods at once, since a rolling update would stall.
recreateWhenDown: true

scaleDown:
  # Drain surplus nodes in a hook before each upgrade and rollback.
  enabled: true
  # Maximum wait for the drain. Give Helm a longer `--timeout`.
  # @schema {"pattern": "^[0-9]+[smh]$"}
  timeout: "4m"
  # Allow scaling down to fewer nodes than the replication factor.
  allowFewerReplicas: false

# State that the network is trusted. Without this, the chart requires both `tls` and `access`.
insecure: false

tls:
  # Secret with `tls.crt`, `tls.key` and `ca.crt`. Enables TLS.
  existingSecret: ""
  # Secret with the same keys for jobs and Prometheus, if client certificates are required.
  clientSecret: ""
  certManager:
    # A private CA's issuer, as `{name: NAME, kind: Issuer}`. Enables TLS.
    issuerRef: {}
    # Further names for the certificate, such as that of a load balancer.
    dnsNames: []

access:
  # Secret whose key `token` is the root token. Enables access control.
  existingSecret: ""

encryption:
  # Secret whose key `keys` is the key file for encryption at rest.
  existingSecret: ""

api:
  # Serve the HTTP API on port 7460 of the client Service.
  enabled: false
  # Host names by which clients reach it, such as that of an Ingress. The Service's are included.
  hosts: []
  # Origins of the web pages that may call it (CORS).
  origins: []

console:
  # Serve the web console on port 7440, with a Service of its own.
  enabled: false
  # URLs at which browsers reach it, other than by port forwarding.
  origins: []

monitoring:
  # Create a ServiceMonitor for the Prometheus Operator.
  serviceMonitor: false
  # Create a PrometheusRule with the alerts. One release per Prometheus is enough.
  alerts: false
  # Create a ConfigMap with the dashboards for Grafana's sidecar.
  dashboards: false
  # Labels by which Prometheus and Grafana select these resources.
  labels: {}

networkPolicy:
  # Restrict incoming connections. Only nodes may reach the Raft port.
  enabled: false
  # Peers that may reach gRPC, the HTTP API and the console. The default is the namespace; `[]` is nobody.
  clients: [{"podSelector": {}}]
  # Peers that may read the metrics. The default is every namespace; `[]` is nobody.
  monitors: [{"namespaceSelector": {}}]

backup:
  # Take full backups on a schedule. Requires `backup.volume`.
  enabled: false
  # Cron schedule.
  schedule: "0 3 * * *"
  # Time zone of the schedule.
  timeZone: "Etc/UTC"
  # Number of backups to keep. The volume needs room for one more.
  # @schema {"minimum": 1}
  keep: 7
  # Time after which a backup is abandoned, so that it cannot block later ones.
  # @schema {"minimum": 1}
  deadlineSeconds: 21600
  # Destination, such as `{persistentVolumeClaim: {claimName: backups}}`.
  volume: {}
  # Secret whose key `key` encrypts the backups.
  encryptionSecret: ""
  # Back up without a key although `encryption.existingSecret` is set.
  noEncryption: false

continuousBackup:
  # Run `titan backup --follow`. Requires either `continuousBackup.volume` or `continuousBackup.url`.
  enabled: false
  # Destination, such as `{persistentVolumeClaim: {claimName: feed}}`.
  volume: {}
  # Destination in object storage, as `s3://BUCKET/PATH`.
  # @schema {"pattern": "^(s3://.+)?$"}
  url: ""
  # Secret whose keys become environment variables: `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and so on.
  storageSecret: ""
  # Secret whose key `key` encrypts the backup.
  encryptionSecret: ""
  # Back up without a key although `encryption.existingSecret` is set.
  noEncryption: false
  # Holds up to 1 GiB of changes while the destination is down. The default, an `emptyDir`, is lost with the pod.
  spoolVolume: {}
  # Number of daily full backups to keep, each with the changes after it.
  # @schema {"minimum": 1}
  keep: 7
  # Further arguments, such as `["--base-interval=30m"]`.
  args: []

standby:
  # Create the cluster as a standby, and run `titan restore --follow`. It has no effect on an existing cluster.
  enabled: false
  # Volume with the primary's continuous backup. Requires `standby.path`.
  volume: {}
  # Directory of the backup in that volume. The chart's follower uses `NAME.NAMESPACE-continuous`.
  path: ""
  # The primary's continuous backup in object storage, as `s3://BUCKET/PATH`.
  # @schema {"pattern": "^(s3://.+)?$"}
  url: ""
  # Secret whose keys become environment variables: `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and so on.
  storageSecret: ""
  # Secret whose key `key` the backup is encrypted with.
  encryptionSecret: ""
  # Further arguments, such as `["--no-access"]`.
  args: []

# Changes to any resource, by its name in the manual, such as `{statefulSet: {spec: …}}`.
patches: {}
