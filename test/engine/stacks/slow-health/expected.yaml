explain:
  keycloak:
    - '8443/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - 'slow-health-keycloak at host:8080, critical: the HEALTHCHECK has no result yet: its first run is 5m0s after the container starts. SERVICE_CHECK_HEALTH_STARTING=passing treats the container as healthy until the first result'
  search:
    - '9300/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - "slow-health-search at host:9200, critical: the container's HEALTHCHECK"
  wiki:
    - '3443/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - slow-health-wiki at host:8082
dns:
  slow-health-keycloak: []
  slow-health-search: []
  slow-health-wiki:
    - 'host:8082: wiki:3000'
