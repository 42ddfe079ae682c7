# A web server and a database from BusyBox, for the tests that need a running application but do not deploy one.
name: shop

services:
  web:
    image: busybox
    command: [sh, -c, 'trap exit TERM; echo ok >/tmp/index.html; httpd -p 80 -h /tmp; sleep 1000000 & wait']
    restart: unless-stopped
    dns: 172.17.0.1
    labels: { SERVICE_NAME: shop, SERVICE_CLUSTER_PORTS: '80', SERVICE_CHECK_HTTP: /, SERVICE_CHECK_INTERVAL: 2s }

  db:
    image: busybox
    command: [sh, -c, "trap exit TERM; (nc -ll -p 6379 -e sh -c 'read -r _; echo +PONG' &); sleep 1000000 & wait"]
    restart: unless-stopped
    labels: { SERVICE_CLUSTER_PORTS: '6379', SERVICE_CHECK_TCP: 'true', SERVICE_CHECK_INTERVAL: 2s }
