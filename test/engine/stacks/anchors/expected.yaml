explain:
  cable:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - tracker at host:28080
  db:
    - '5432/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  redis:
    - '6379/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  sidekiq:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  web:
    - tracker at host:8090
dns:
  tracker:
    - 'host:28080: tracker:28080'
    - 'host:8090: tracker:3000'
