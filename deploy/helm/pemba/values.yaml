# Nodes of the cluster. 1, or an odd number: 3 outlive the loss of one, 5 of two.
replicas: 3

image:
  # Where you have put what deploy/Dockerfile builds.
  repository: pemba
  # Empty: the version of the application that the chart names.
  tag: ""
  # sha256:…; takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Holds the cluster version during an upgrade, so that a rollback stays possible: set it to
# the version in `pemba cluster status`. 0: it rises when all pods are upgraded.
maxClusterVersion: 0

# Lines of `pemba key create`, in the key "keys" of a Secret. Its key "admin-token", if
# there is one, is what `kubectl exec … pemba` calls with.
keys:
  # Empty: the full name of the release, and "-keys".
  existingSecret: ""

# Mutual TLS between the nodes: a Secret with tls.crt, tls.key and ca.crt, whose
# certificate is good for *.FULLNAME-peers.NAMESPACE.svc.
peerTLS:
  # Without it everybody who reaches the port of the nodes is a node.
  enabled: true
  # Empty: the full name of the release, and "-peer-tls".
  existingSecret: ""
  certManager:
    # Have cert-manager make that Secret. The issuer must be a CA for this alone.
    enabled: false
    issuerRef:
      kind: Issuer
      name: ""

# TLS for gRPC and HTTP: a Secret with tls.crt, tls.key and ca.crt, whose certificate is
# good for *.FULLNAME-peers.NAMESPACE.svc and for what callers use.
# Set either enabled or allowPlaintext.
tls:
  enabled: false
  # Accept keys in plain text, and an http:// issuer: for a service mesh, or a network you trust.
  allowPlaintext: false
  # Empty: the full name of the release, and "-tls".
  existingSecret: ""
  # Demand client certificates that ca.crt signed.
  clientCertificates: false
  # A Secret with the tls.crt and tls.key that `kubectl exec … pemba` then presents.
  # Empty: the server's certificate, which must allow client authentication.
  clientSecret: ""
  certManager:
    enabled: false
    issuerRef:
      kind: Issuer
      name: ""
    # Beside those of the services.
    dnsNames: []

persistence:
  size: 20Gi
  # Empty: the default class. Fast fsync matters more than size.
  storageClass: ""
  # Allow growing onto volume claims that an earlier scale-down left behind.
  reuseClaims: false

# Continuous backup: see docs/operate/backups.md.
backup:
  # s3://BUCKET/PREFIX, or the path at which existingClaim is mounted. Empty: no backups.
  to: ""
  # A ReadWriteMany claim, for backups to a directory.
  existingClaim: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # A Secret with the public half of `pemba backup key` in "backup.pub". The portal needs it.
  keySecret: ""
  interval: 2s
  fullEvery: 24h
  retention: 168h

# A Job that runs one command on the volume of a stopped pod, for a restore or a recovery.
# Only for `helm template`: see "Restore" in docs/operate/kubernetes.md.
maintenance:
  # Arguments of pemba, without --data-dir.
  args: []
  # The ordinal of the pod.
  member: 0
  # Create its volume claim, if that is lost.
  createClaim: false
  # A Secret with the private backup key in "backup.key".
  keySecret: ""

# Pemba takes nine tenths of the memory limit, up to a quarter of it for --cache-size.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

# How long a revision stays readable. If empty, a volume keeps its recorded setting:
# initially 7 days, or 90 days with --portal.
retention: ""
# How long a node says "not ready" before it stops, for balancers to notice.
drain: 5s
logLevel: info
# More flags of `pemba serve`, such as --oidc-issuer=https://login.example.com
extraArgs: []
# More environment variables.
extraEnv: []
extraEnvFrom: []
# Files for flags such as --smtp-password-file and --decision-log-key.
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraContainers: []

# Set the three ids to null where the platform assigns them, as OpenShift does.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

serviceAccount:
  create: true
  # Empty: the full name of the release.
  name: ""
  annotations: {}

service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

# For the HTTP port. It also needs --public-url and --trusted-proxies in extraArgs, and the
# console needs TLS: see "Ingress" in docs/operate/kubernetes.md.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # Such as [{host: authz.example.com}]; paths default to [{path: /, pathType: Prefix}].
  hosts: []
  tls: []

# Covers the drain, the handover of leadership, running calls and the last backup.
terminationGracePeriodSeconds: 90
# Labels of every object and pod; podLabels take precedence. Neither can replace
# app.kubernetes.io/name or app.kubernetes.io/instance, which the selectors use.
commonLabels: {}

# required: never two nodes of the cluster on one machine. preferred: if there is another.
antiAffinity: required
# Added to that; a podAntiAffinity here replaces it.
affinity: {}
# Empty: spread over zones where possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Merged with service.annotations.
serviceAnnotations: {}

# Voluntary disruptions take one node at a time. Only with 3 or more.
podDisruptionBudget:
  enabled: true

# Who reaches what: the nodes each other, clients the API, monitoring the metrics.
networkPolicy:
  enabled: true
  # Peers in the sense of NetworkPolicy. Empty: everybody.
  clientsFrom: []
  metricsFrom:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring

# Deployments of `pemba sync`, by name. Each has args, an existingSecret with its environment,
# and optionally replicas, resources, volumes and volumeMounts. See docs/operate/kubernetes.md.
sync: {}

# Deployments of `pemba source follow`, by source name. As for sync, but args is optional.
sources: {}

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  # Names of alerts to leave out.
  disabled: []
  labels: {}
# A ConfigMap for Grafana's sidecar.
dashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"
