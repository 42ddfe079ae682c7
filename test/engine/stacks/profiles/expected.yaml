explain:
  app:
    - profiles-app at host:8000
  postgres:
    - '5432/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
dns:
  profiles-app:
    - 'host:8000: blog:8000'
