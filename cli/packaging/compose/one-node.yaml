# One node. cli/manual/containers.md explains the variables, which may be in a file .env beside this one.
name: shoal

services:
  shoal:
    image: ${SHOAL_IMAGE:-shoal}
    hostname: shoal
    environment:
      SHOAL_ACCESS_KEY: ${SHOAL_ACCESS_KEY:?choose an access key}
      SHOAL_SECRET_KEY: ${SHOAL_SECRET_KEY:?choose a secret key of at least 8 characters}
      SHOAL_BUCKETS: ${SHOAL_BUCKETS:-}
      SHOAL_KEYS: ${SHOAL_KEYS:-}
      SHOAL_S3_SSE_KEYS: ${SHOAL_S3_SSE_KEYS:-}
      SHOAL_DNS_LISTEN: ${SHOAL_DNS_LISTEN:-}
      SHOAL_ETCD_LISTEN: ${SHOAL_ETCD_LISTEN:-}
      SHOAL_ETCD_INSECURE: ${SHOAL_ETCD_INSECURE:-}
    ports:
      - 127.0.0.1:3900:3900 # S3
      - 127.0.0.1:3901:3901 # dashboard
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 90s

volumes:
  data:
