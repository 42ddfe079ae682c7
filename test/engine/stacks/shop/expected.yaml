explain:
  cache:
    - '6379/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  db:
    - '5432/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  migrate:
    - 'skipped: the container is exited (exit code 0); start it'
  nginx:
    - shop-nginx-443 at host:443
    - shop-nginx-80 at host:80
  queue:
    - '4369/tcp 5671/tcp 5672/tcp 15671/tcp 15691/tcp 15692/tcp 25672/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - shop-queue at host:15672
  web:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  worker:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
dns:
  shop-nginx-443:
    - 'host:443: nginx:443'
  shop-nginx-80:
    - 'host:80: nginx:80'
  shop-queue:
    - 'host:15672: rabbitmq:15672'
