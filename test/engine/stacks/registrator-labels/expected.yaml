explain:
  consumer:
    - '9102/tcp skipped: ignored by env SERVICE_IGNORE; remove env SERVICE_IGNORE'
  frontend:
    - frontend at host:80
    - frontend-tls at host:443
  rabbit:
    - '4369/tcp 5671/tcp 15671/tcp 15691/tcp 15692/tcp 25672/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - amqp at host:5672
    - rabbit-ui at host:15672
  redis:
    - cache at host:6379
dns:
  amqp:
    - 'host:5672: rabbitmq:5672'
  cache:
    - 'host:6379: redis:6379'
  frontend:
    - 'host:80: nginx:80'
  frontend-tls:
    - 'host:443: nginx:443'
  rabbit-ui:
    - 'host:15672: rabbitmq:15672'
