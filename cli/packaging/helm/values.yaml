image:
  # Required. Build the image from cli/packaging/Dockerfile, and push it to your own registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes. Raise it to add nodes. A lower number is refused until 'shoal drain' has emptied the other pods.
# To stay at 2, also set env.SHOAL_REPLICAS to 2 at the first start.
replicas: 3

storage:
  size: 10Gi
  # The default is the cluster's default class.
  className: ""

s3:
  accessKey: admin
  # The default is a random secret, which upgrades keep. Put a secret of digits in quotes, because YAML drops leading zeros.
  secretKey: ""
  # These buckets are created if they are missing.
  buckets: []
  # A key for each application, by access key. The Secret RELEASE-key-NAME has it for the application's envFrom.
  #   wiki: {buckets: [wiki, "photos/public/:read"], secretKey: optional}
  keys: {}
  # For server-side encryption: a Secret of your own whose key sse-keys is a file from 'shoal sse-key'. The chart does not
  # create it, because 'helm uninstall' would delete the keys and keep the volumes.
  sseKeysSecret: ""

dns:
  # Serves the registered services through the Service RELEASE-dns, to every pod. env.SHOAL_DNS_DOMAIN sets the domain.
  enabled: false

etcd:
  # Serves the API of etcd through the Service RELEASE-etcd. env.SHOAL_ETCD_SPACE sets the space.
  enabled: false
  # A Secret of your own with the keys tls.crt, tls.key and ca.crt, as cert-manager writes it. The certificate must name
  # RELEASE-etcd.NAMESPACE.svc. Every client with a certificate from ca.crt may read and change the whole space.
  tlsSecret: ""

# A Secret of your own with the keys access-key, secret-key and swarm-secret ('openssl rand -hex 32'). Use it with Argo CD
# and other tools that run 'helm template', because they would get new random secrets each time.
# Its optional key 'keys' has the lines of SHOAL_KEYS, in place of s3.keys.
existingSecret: ""

# Further options of 'shoal serve', such as {SHOAL_S3_DOMAIN: s3.example.com}.
env: {}

# The Service of the S3 gateways.
service:
  type: ClusterIP
  annotations: {}

# The chart creates an Ingress if a host is set.
ingress:
  # For S3. A wildcard such as "*.s3.example.com" also needs env.SHOAL_S3_DOMAIN.
  hosts: []
  dashboardHost: ""
  className: ""
  # A Secret with a certificate for all hosts.
  tlsSecret: ""
  # The controller must neither limit nor buffer bodies. These settings are for ingress-nginx.
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"

backup:
  # The times of 'shoal backup', such as "0 3 * * *".
  schedule: ""
  # A volume claim of your own, on other disks than the nodes', and a directory in it.
  claim: ""
  directory: swarm
  # A Secret of your own whose key credentials is from 'shoal invite --client --allow admin | shoal login --print'.
  loginSecret: ""
  # An exact number of snapshots, or "auto". By default, the newest 7 stay, and the first of each day for 30 days.
  keep: ""
  # Prepares a new swarm for a restore: declares no keys or buckets, and replaces the schedule with a job template.
  restore: false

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
# For the pods of the backup and of the upgrade hook, which never end beside an injected sidecar.
jobAnnotations: {}
nodeSelector: {}
tolerations: []
