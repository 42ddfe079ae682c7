explain:
  api:
    - api at container:3000
  portolan:
    - 'skipped: the agent runs in this container; no action is needed'
  redis:
    - '6379/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  web:
    - web at gateway:8080
dns:
  api:
    - 'container:3000: api:3000'
  web:
    - 'gateway:8080: nginx:80'
