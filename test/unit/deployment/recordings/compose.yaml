# The application whose Compose output record.sh stores.
name: shop

x-common: &common
  image: busybox
  command: [sleep, '9999']
  restart: always
  stop_grace_period: 0s

services:
  web:
    <<: *common
    x-hosts: a
    scale: ${REPLICAS:-2}
    environment: { VERSION: '${VERSION:-1}', WEB_PASSWORD: pa$$word, TEXT: "a\n  b$$c: d\n\n" }
    labels: { price$: low }
    configs: [site]
    depends_on:
      db: { condition: service_started }
      debugger: { condition: service_started, required: false }
  db:
    <<: *common
    x-hosts: a
    environment: { DB_PASSWORD: hidden }
    configs: [tuning]
    volumes: [data:/data]
  debugger:
    <<: *common
    profiles: [debug]

configs:
  site: { content: public }
  tuning: { content: hidden }

volumes:
  data:
    labels: { tier: '${TIER:-hidden}' }

networks:
  default:
    driver_opts: { com.docker.network.driver.mtu: '${MTU:-1500}' }

x-notes: hidden
