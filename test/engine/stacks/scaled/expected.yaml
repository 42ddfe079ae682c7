explain:
  api:
    - api at host:*
    - api at host:*
    - api at host:*
  db:
    - '33060/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - mysql at host:3306
  lb:
    - haproxy-80 at host:8080
    - haproxy-8404 at host:8404
dns:
  api:
    - 'host:*: api:3000'
    - 'host:*: api:3000'
    - 'host:*: api:3000'
  haproxy-80:
    - 'host:8080: haproxy:80'
  haproxy-8404:
    - 'host:8404: haproxy:8404'
  mysql:
    - 'host:3306: mysql:3306'
