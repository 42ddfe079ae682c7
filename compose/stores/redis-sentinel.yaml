# Redis with a replica and three Sentinels. Write your own hosts, and run `portolan deploy redis-sentinel.yaml`.
#
# Every member must announce its name. Otherwise, Sentinel takes port 6379 of a replica's host for that replica. If an
# unrelated Redis is published there, Sentinel makes it a replica, which erases its data.
#
# Redis and Sentinel have no password, so their ports are private: a client must be on the network cache_default.
# Sentinel gives its clients the name redis1 or redis2, so they must also belong to the same project. For clients in
# other projects, use full names such as cache-redis1.virtual.consul in all of these settings.
name: cache
x-portolan: { hosts: 10.0.0.11 }

x-redis: &redis
  image: redis:7
  restart: unless-stopped
  labels: { SERVICE_CLUSTER_PORTS: 6379/private }

x-sentinel: &sentinel
  <<: *redis
  labels: { SERVICE_CLUSTER_PORTS: 26379/private, SERVICE_SEPARATE_VOLUMES: "true" }
  volumes: [sentinel:/data]
  depends_on: [redis1, redis2]
  command:
    - sh
    - -c
    - |
      [ -e /data/sentinel.conf ] || cat >/data/sentinel.conf <<END
      sentinel resolve-hostnames yes
      sentinel announce-hostnames yes
      sentinel announce-ip $$NAME
      sentinel monitor main redis1 6379 2
      sentinel down-after-milliseconds main 5000
      sentinel failover-timeout main 15000
      END
      exec redis-server /data/sentinel.conf --sentinel

services:
  redis1:
    <<: *redis
    x-hosts: 10.0.0.11
    volumes: [redis1:/data]
    command: redis-server --dir /data --protected-mode no --replica-announce-ip redis1
  redis2:
    <<: *redis
    x-hosts: 10.0.0.12
    volumes: [redis2:/data]
    depends_on: [redis1]
    command: redis-server --dir /data --protected-mode no --replica-announce-ip redis2 --replicaof redis1 6379
  sentinel1: { <<: *sentinel, x-hosts: 10.0.0.11, environment: { NAME: sentinel1 } }
  sentinel2: { <<: *sentinel, x-hosts: 10.0.0.12, environment: { NAME: sentinel2 } }
  sentinel3: { <<: *sentinel, x-hosts: 10.0.0.13, environment: { NAME: sentinel3 } }

volumes:
  redis1:
  redis2:
  sentinel:
