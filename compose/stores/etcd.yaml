# Three members of etcd. Write your own hosts and image, and run `portolan deploy etcd.yaml`.
# Clients in any project reach a running member at etcd.virtual.consul:2379. The peer port is private to this project.
# With mutual TLS between the members, etcd also needs --experimental-peer-skip-client-san-verification.
name: etcd
x-portolan: { hosts: 10.0.0.11 }

x-member: &member
  image: acme/etcd:3.4 # Any image whose default command is etcd
  restart: unless-stopped
  labels:
    SERVICE_CLUSTER_PORTS: "2379,2380/private"
    SERVICE_2379_CHECK_TCP: "true"
    SERVICE_2379_ALIAS: etcd
    SERVICE_SEPARATE_VOLUMES: "true"
  volumes: [data:/data]

x-settings: &settings
  ETCD_DATA_DIR: /data
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380

services:
  etcd1:
    <<: *member
    x-hosts: 10.0.0.11
    environment:
      <<: *settings
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
  etcd2:
    <<: *member
    x-hosts: 10.0.0.12
    environment:
      <<: *settings
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
  etcd3:
    <<: *member
    x-hosts: 10.0.0.13
    environment:
      <<: *settings
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380

volumes:
  data:
