explain:
  db:
    - '5432/tcp skipped: bound to 127.0.0.1, which only this host can reach; publish it on another address, or allow loopback bindings'
  gitea:
    - '3000/tcp skipped: bound to 127.0.0.1, which only this host can reach; publish it on another address, or allow loopback bindings'
    - behind-nginx-gitea-22 at host:2222
  grafana:
    - '3000/tcp skipped: bound to 127.0.0.1, which only this host can reach; publish it on another address, or allow loopback bindings'
dns:
  behind-nginx-gitea-22:
    - 'host:2222: gitea:22'
