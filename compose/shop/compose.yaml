# The application of docs/tutorial-cluster.md. Its services run on different hosts and publish no port.
name: shop

services:
  web:
    image: nginx:${WEB_VERSION:-1.28}-alpine
    restart: unless-stopped
    dns: 172.17.0.1 # The agent resolves `db` to this project's service, on whichever host it runs.
    labels:
      SERVICE_NAME: shop # Any container in the cluster can call shop.virtual.consul.
      SERVICE_CLUSTER_PORTS: "80"
      SERVICE_CHECK_HTTP: /
      SERVICE_CHECK_INTERVAL: 2s

  db:
    image: redis:7
    restart: unless-stopped
    volumes: [data:/data]
    labels:
      SERVICE_CLUSTER_PORTS: "6379"
      SERVICE_CHECK_TCP: "true"
      SERVICE_CHECK_INTERVAL: 2s

volumes:
  data:
