# Three Redis nodes and three replicas; see README.md. In production, each node needs its own
# machine and a password.

x-node: &node
  image: ${REDIS_IMAGE:-redis:8.12}
  # The three append settings are those that TrustAOF needs: a node then restarts without a pause.
  # No port is published, so only the replicas can reach the nodes.
  command: >-
    redis-server --dir /data --maxmemory-policy noeviction --protected-mode no
    --appendonly yes --appendfsync always --no-appendfsync-on-rewrite no
  restart: unless-stopped

x-replica: &replica
  build: .
  environment:
    QUORUMLOCK_ADDRS: ${NODES:-redis-1:6379,redis-2:6379,redis-3:6379}
    QUORUMLOCK_JOINING: ${JOINING:-}
    TRUST_AOF: "true" # a promise never to restore a node's volume from a backup
    ADMIN_PASSWORD: ${ADMIN_PASSWORD:?choose one for the status page}
  volumes: ["shop:/data"]
  read_only: true
  # The engine fills the empty volume from the image when it creates a container. That fails if it
  # creates two at once, so web-1 goes first.
  depends_on: [web-1]
  stop_grace_period: 30s
  restart: unless-stopped

services:
  redis-1:
    <<: *node
    volumes: ["redis-1:/data"]
  redis-2:
    <<: *node
    volumes: ["redis-2:/data"]
  redis-3:
    <<: *node
    volumes: ["redis-3:/data"]

  # The status page and the job history identify a replica by its host name.
  web-1:
    <<: *replica
    hostname: web-1
    depends_on: [redis-1, redis-2, redis-3]
    ports: ["127.0.0.1:${PORT_1-8081}:8080"]
  web-2:
    <<: *replica
    hostname: web-2
    ports: ["127.0.0.1:${PORT_2-8082}:8080"]
  web-3:
    <<: *replica
    hostname: web-3
    ports: ["127.0.0.1:${PORT_3-8083}:8080"]

volumes:
  shop:
  redis-1:
  redis-2:
  redis-3:
