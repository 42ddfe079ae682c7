explain:
  api:
    - scaled-api at host:*
    - scaled-api at host:*
    - scaled-api at host:*
  db:
    - '33060/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - scaled-db at host:3306
  lb:
    - scaled-lb-80 at host:8080
    - scaled-lb-8404 at host:8404
dns:
  scaled-api:
    - 'host:*: api:3000'
    - 'host:*: api:3000'
    - 'host:*: api:3000'
  scaled-db:
    - 'host:3306: mysql:3306'
  scaled-lb-80:
    - 'host:8080: haproxy:80'
  scaled-lb-8404:
    - 'host:8404: haproxy:8404'
