# Three nodes on one machine. cli/manual/containers.md explains the variables, which may be in a file .env beside this one.
name: shoal-swarm

x-node: &node
  image: ${SHOAL_IMAGE:-shoal}
  environment:
    SHOAL_PEERS: shoal1,shoal2,shoal3
    SHOAL_EXPECT: "3"
    SHOAL_SWARM_SECRET: ${SHOAL_SWARM_SECRET:?create it with 'openssl rand -hex 32'}
    SHOAL_ACCESS_KEY: ${SHOAL_ACCESS_KEY:?choose an access key}
    SHOAL_SECRET_KEY: ${SHOAL_SECRET_KEY:?choose a secret key of at least 8 characters}
    SHOAL_BUCKETS: ${SHOAL_BUCKETS:-}
    SHOAL_KEYS: ${SHOAL_KEYS:-}
    SHOAL_S3_SSE_KEYS: ${SHOAL_S3_SSE_KEYS:-}
    SHOAL_DNS_LISTEN: ${SHOAL_DNS_LISTEN:-}
    SHOAL_ETCD_LISTEN: ${SHOAL_ETCD_LISTEN:-}
    SHOAL_ETCD_INSECURE: ${SHOAL_ETCD_INSECURE:-}
  networks:
    default:
      aliases: [shoal] # other services reach any of the gateways as http://shoal:3900
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 90s

services:
  shoal1:
    <<: *node
    hostname: shoal1
    volumes: ["data1:/data"]
    ports: ["127.0.0.1:3900:3900", "127.0.0.1:3901:3901"] # S3 and the dashboard
  shoal2:
    <<: *node
    hostname: shoal2
    volumes: ["data2:/data"]
    ports: ["127.0.0.1:3910:3900"]
  shoal3:
    <<: *node
    hostname: shoal3
    volumes: ["data3:/data"]
    ports: ["127.0.0.1:3920:3900"]

volumes:
  data1:
  data2:
  data3:
