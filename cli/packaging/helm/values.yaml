image:
  # Required. Build the image from cli/packaging/Dockerfile, and push it to your own registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes. Raise it to add nodes. Before you lower it, run 'shoal drain' for each pod that will go.
# With fewer than 3 at the first start, also set env.SHOAL_REPLICAS to that number.
replicas: 3

storage:
  size: 10Gi
  # The default is the cluster's default class.
  className: ""

s3:
  accessKey: admin
  # The default is a random secret, which upgrades keep.
  secretKey: ""
  # These buckets are created if they are missing.
  buckets: []
  # For server-side encryption: a Secret of your own whose key sse-keys is a file from 'shoal sse-key'. The chart does not
  # create it, because 'helm uninstall' would delete the keys and keep the volumes.
  sseKeysSecret: ""

# A Secret of your own with the keys access-key, secret-key and swarm-secret ('openssl rand -hex 32'). Use it with Argo CD
# and other tools that run 'helm template', because they would get new random secrets each time.
existingSecret: ""

# Further options of 'shoal serve', such as {SHOAL_S3_DOMAIN: s3.example.com}.
env: {}

# The Service of the S3 gateways.
service:
  type: ClusterIP
  annotations: {}

# With "required", each pod needs a machine of its own. With "preferred", pods may share one.
antiAffinity: required

# Shoal runs under any user and group.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

resources:
  requests:
    cpu: 100m
    memory: 256Mi

podAnnotations: {}
nodeSelector: {}
tolerations: []
