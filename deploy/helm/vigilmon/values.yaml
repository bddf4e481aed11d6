# The defaults install one coordinator on a persistent volume, and one agent in the region `local`.
# docs/operations/kubernetes.md has examples for PostgreSQL and for agents in another cluster.

# Prefix of all object names. Defaults to RELEASE-vigilmon, or to RELEASE if that contains `vigilmon`.
fullnameOverride: ""

# Secrets for pulling the images, such as `- name: registry-login`.
imagePullSecrets: []

# Secret that you created from the output of `vigilmon-coordinator init --out DIR`.
# If empty, a hook Job creates a Secret with the keys and tokens.
existingSecret: ""

# Address family of the pods' primary IP addresses: IPv4 or IPv6.
ipFamily: IPv4

coordinator:
  # Set to false to install only agents, which join a coordinator elsewhere.
  enabled: true
  # More than one replica requires postgres.existingSecret.
  replicas: 1
  # Starts the pods without the coordinator process, so that you can restore or copy its data.
  maintenance: false

  image:
    # An image without a registry must be built and loaded into the cluster.
    repository: vigilmon
    # Defaults to the chart's appVersion.
    tag: ""
    pullPolicy: IfNotPresent

  # URL that users open, used in links and ping URLs. The default matches `kubectl port-forward`.
  publicUrl: http://localhost:8440
  # Non-public networks that notifications may reach: CIDR ranges, or `private` for all private ones.
  allowNet: []
  # Additional hostnames and IP addresses for the gRPC certificate, for CLI clients outside the cluster.
  grpcNames: []

  # Volume for the embedded store. It is not used with PostgreSQL, and `helm uninstall` keeps it.
  persistence:
    # If false, all data is lost when the pod is replaced.
    enabled: true
    size: 10Gi
    # Defaults to the cluster's default storage class. Use "-" for no storage class.
    storageClass: ""
    # PersistentVolumeClaim to use instead of creating one.
    existingClaim: ""

  resources:
    requests:
      cpu: 100m
      memory: 256Mi
  nodeSelector: {}
  tolerations: []
  # If empty, replicas prefer different nodes.
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  # Any other server setting, such as `- {name: VIGILMON_LOG_FORMAT, value: json}`.
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []

postgres:
  # Secret that contains the database URL. Setting it replaces the embedded store with PostgreSQL.
  existingSecret: ""
  key: url

smtp:
  # Secret that contains the SMTP URL for email channels, such as smtps://user:password@host.
  existingSecret: ""
  key: url
  # Sender address. Required with smtp.existingSecret.
  from: ""

agents:
  # One StatefulSet per region. An entry is a name, or a map with these keys:
  #   name            Region name: lowercase letters, digits and hyphens. Quote names such as "1".
  #   existingSecret  Secret that contains a join token. Required if coordinator.enabled is false.
  #   key             Key of the token in that Secret. Defaults to `token`.
  # It also accepts each key from `replicas` to `extraVolumeMounts`, which replaces the value below.
  regions:
    - local

  image:
    repository: vigilmon-agent
    # Defaults to the chart's appVersion.
    tag: ""
    pullPolicy: IfNotPresent

  # Enables ping checks with the safe sysctl net.ipv4.ping_group_range.
  ping: true

  # Volume for each agent's assignments and undelivered results. Without it, they survive a
  # container restart, but not the replacement of the pod.
  persistence:
    enabled: false
    size: 1Gi
    # Defaults to the cluster's default storage class. Use "-" for no storage class.
    storageClass: ""

  # Agents per region. They share the region's checks and its vote.
  replicas: 1
  # Non-public networks that checks may reach. Use `[private]` to monitor Services in the cluster.
  allowNet: []
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
  nodeSelector: {}
  tolerations: []
  # If empty, the agents of a region prefer different nodes.
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []

# Creates monitors for Ingresses, HTTPRoutes and IngressRoutes, and heartbeats for CronJobs, that
# have `vigilmon.` annotations. See docs/monitoring/discovery.md. The pod uses the coordinator's
# image.
discovery:
  enabled: false
  # Also monitors objects without annotations, except CronJobs.
  all: false
  # Namespaces to list, each with a Role. If empty, a ClusterRole allows listing all of them.
  namespaces: []
  # Default settings, under the keys `monitor` and `heartbeat`.
  defaults: {}
  # Identifies the monitors of this cluster, so it must be unique in the project. Defaults to
  # `kubernetes`. Required if coordinator.enabled is false.
  source: ""
  # Time between passes.
  every: 30s
  # Age at which a new object gets its monitors.
  minAge: 2m
  # How long the monitors of a deleted object are kept.
  removeAfter: 1h

  # Secret that contains an editor token. If empty, discovery uses the release's admin token.
  # Required if coordinator.enabled is false, and must then also contain the coordinator's `ca.pem`.
  existingSecret: ""
  key: token
  # gRPC URL of the coordinator. Required if coordinator.enabled is false.
  endpoint: ""

  resources:
    requests:
      cpu: 10m
      memory: 64Mi
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  extraEnv: []

# The hook Job that creates the keys and tokens. It uses the coordinator's image, node selector,
# node affinity and tolerations.
init:
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
  podLabels: {}
  # Disable sidecar injection here if a service mesh would keep the Job from completing.
  podAnnotations: {}

# Service for the dashboard (port 8440) and for gRPC (port 8441).
service:
  type: ClusterIP
  annotations: {}

# Additional Service that exposes only gRPC, for agents and CLI clients outside the cluster.
grpcService:
  enabled: false
  type: LoadBalancer
  port: 8441
  # Defaults to a port that Kubernetes selects.
  nodePort: null
  annotations: {}
  loadBalancerSourceRanges: []

# Ingress for the dashboard, REST API, status pages and pings. Its host and path are those of coordinator.publicUrl.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # Secret with the TLS certificate for all hosts.
  tlsSecret: ""
  # Custom domains of status pages.
  extraHosts: []

# Allows one voluntary disruption at a time for the coordinators and for each region, if they have
# more than one replica.
podDisruptionBudget:
  enabled: true

# Scrapes the coordinators and agents. Requires the Prometheus Operator.
podMonitor:
  enabled: false
  # Labels that your Prometheus resource selects.
  labels: {}
  interval: 30s

# Alert rules for Vigilmon itself. Requires the Prometheus Operator.
prometheusRule:
  enabled: false
  labels: {}

# ConfigMap with the Grafana dashboard, for Grafana's dashboard sidecar.
dashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations: {}

# These two apply to all pods, and meet the `restricted` Pod Security Standard. Set a key to null to
# remove it, for example on a platform that assigns user IDs.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
