explain:
  app:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  db:
    - '3306/tcp skipped: not published on the host: Docker does not publish ports on an internal network; publish it and attach it to a non-internal network, or set SERVICE_INTERNAL=true for clients on the same network'
  traefik:
    - '8080/tcp skipped: bound to 127.0.0.1, which only this host can reach; publish it on another address, or allow loopback bindings'
    - several-networks-traefik-80 at host:80
dns:
  several-networks-traefik-80:
    - 'host:80: traefik:80'
