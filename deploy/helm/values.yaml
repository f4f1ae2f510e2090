# The name of the StatefulSet, the Service and the Secret. Default: the name of the release.
name: ""

# The image that `make image` builds, as your nodes pull it. Default: changeagent:VERSION, with the version of the chart,
# because Kubernetes always pulls an image that has no tag. If you set `imagePullPolicy`, the default has no tag.
image: ""
imagePullPolicy: ""
imagePullSecrets: []

# The number of servers. See docs/kubernetes.md before you reduce it.
replicas: 3

# An upgrade that restarts the servers is rejected while a pod is not ready. To force it, set this to the revision that
# the error message names. It has no effect on later revisions.
forceRevision: 0

# How servers find each other: `dns` uses the SRV records of the Service, and `kubernetes` asks the API for the pods.
discovery: dns

# With `discovery: kubernetes`, the pods need a service account that may list and patch pods.
rbac:
  create: true
# An existing service account for the servers. Default: the chart creates one if it needs one.
serviceAccountName: ""

# Kubernetes does not allow these to change after the installation. See "Enlarge the volumes" in docs/kubernetes.md.
storage:
  size: 10Gi
  className: ""

resources:
  requests: {cpu: 250m, memory: 512Mi}

# Servers are spread over nodes and zones. `ScheduleAnyway` is a preference, and `DoNotSchedule` a requirement.
# In production, set `nodes: DoNotSchedule`, or a drain can leave a majority of the servers on one node.
spread:
  nodes: ScheduleAnyway
  zones: ScheduleAnyway

# Allows one server at a time to be evicted.
podDisruptionBudget:
  enabled: true

# For all pods of the chart. Keep fsGroup, because it makes the credentials and the volumes accessible.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Further flags of changeagentd, such as --log-level=debug.
extraArgs: []

# Each component below has these settings too.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# Restores the first server from a backup before it starts. Requires `replicas: 1` and an empty data volume.
restore:
  claim: ""   # the PersistentVolumeClaim that has the backup
  backup: ""  # the directory of the backup on that volume

gateway:
  enabled: false
  replicas: 2
  # A Secret of type kubernetes.io/tls. Either set it, or set `plain` if an ingress or a mesh provides TLS.
  # Clients need a token in both cases.
  tlsSecret: ""
  plain: false
  # Serves everything below this path, such as /ca, for an ingress that shares its host with other services.
  prefix: ""
  service:
    type: ClusterIP
    port: 7680
    annotations: {}
  # Scrape settings for the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
    tlsConfig: {}  # default: ca.crt of tlsSecret, and the server name NAME-gateway.NAMESPACE.svc
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  extraArgs: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

checkpointer:
  enabled: false
  replicas: 1
  scopes: ["*"]
  everySeconds: 3600
  store: ""  # such as https://my-bucket.s3.eu-north-1.amazonaws.com/cp
  url: ""    # where consumers read the files; default: the store
  s3:
    region: ""
    secret: ""  # a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  # Instead of that Secret: an existing ServiceAccount that has an IAM role. See "S3 with a role" in docs/kubernetes.md.
  serviceAccountName: ""
  # A ConfigMap whose key ca.crt replaces the trusted CA certificates, for a store with a private CA.
  caConfigMap: ""
  # The work directory needs three times the size of the state.
  storage:
    size: 10Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  extraArgs: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# The relay for one PostgreSQL database. See "The relay" in docs/kubernetes.md.
outbox:
  enabled: false
  replicas: 1  # one is active, and the others wait
  postgres: ""  # a connection string without the password, such as "host=db dbname=shop user=changeagent-outbox"
  # A Secret with the password of that user, and its key in the Secret.
  passwordSecret: ""
  passwordKey: password
  # A Secret or a ConfigMap whose key ca.crt has the CA of the database. Either makes sslmode=verify-full the default.
  caSecret: ""
  caConfigMap: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  extraArgs: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

backup:
  enabled: false
  schedule: "17 3 * * *"
  keep: 7
  timeoutSeconds: 21600
  # The volume needs room for keep + 1 backups. It is not deleted by `helm uninstall`.
  storage:
    size: 80Gi
    className: ""
    existingClaim: ""
  resources:
    requests: {cpu: 100m, memory: 64Mi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
