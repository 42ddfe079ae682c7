explain:
  cable:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - &withheld "note: not published as metadata: env SERVICE_REGION; to publish a variable, list it in the label SERVICE_PUBLISH_ENV or in the agent's registrator.publish_env"
    - tracker at host:28080
  db:
    - '5432/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - *withheld
  redis:
    - '6379/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
  sidekiq:
    - '3000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - *withheld
  web:
    - *withheld
    - tracker at host:8090
dns:
  tracker:
    - 'host:28080: tracker:28080'
    - 'host:8090: tracker:3000'
