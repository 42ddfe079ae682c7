/**
 * Builds substitutes for the images in the Compose files. Each exposes the same ports as the real image and runs a web
 * server on its listening ports.
 */
import type { TestEngine } from '../../helpers/engine/dockerd.ts';

interface Image {
  /** The `EXPOSE` ports of the real image, or "" if it has none. */
  readonly expose: string;
  /** The listening ports, if they differ from the exposed ones. */
  readonly listens?: string;
}

const images: Readonly<Record<string, Image>> = {
  adminer: { expose: '8080' },
  'eclipse-mosquitto:2': { expose: '1883', listens: '1883 9001' },
  'elasticsearch:8.13.0': { expose: '9200 9300' },
  'ghcr.io/acme/api:latest': { expose: '3000' },
  'ghcr.io/acme/backup': { expose: '' },
  'ghcr.io/acme/blog:1.0': { expose: '', listens: '8000' },
  'ghcr.io/acme/broken': { expose: '' },
  'ghcr.io/acme/consumer': { expose: '', listens: '9102' },
  'ghcr.io/acme/importer:nightly': { expose: '7070' },
  'ghcr.io/acme/portal:3': { expose: '3000' },
  'ghcr.io/acme/shop:2.3': { expose: '3000' },
  'ghcr.io/acme/tracker:5.1': { expose: '3000', listens: '3000 28080' },
  'ghcr.io/home-assistant/home-assistant:stable': { expose: '', listens: '8123' },
  'ghcr.io/requarks/wiki:2': { expose: '3000 3443' },
  'gitea/gitea:1.21': { expose: '22 3000' },
  'grafana/grafana-oss': { expose: '3000' },
  'haproxy:2.9': { expose: '', listens: '80 8404' },
  'koenkk/zigbee2mqtt': { expose: '', listens: '8080' },
  'lscr.io/linuxserver/prowlarr:latest': { expose: '9696' },
  'lscr.io/linuxserver/qbittorrent:latest': { expose: '6881 6881/udp 8080', listens: '6881 8080' },
  'mailhog/mailhog': { expose: '1025 8025' },
  'mariadb:11': { expose: '3306' },
  'mysql:8': { expose: '3306 33060' },
  nginx: { expose: '80' },
  'nginx:1.25': { expose: '80', listens: '80 443' },
  'nginx:1.25-alpine': { expose: '80', listens: '80 443' },
  'pihole/pihole:latest': { expose: '53 53/udp 67/udp 80', listens: '53 80' },
  'postgres:14': { expose: '5432' },
  'postgres:16': { expose: '5432' },
  'postgres:16-alpine': { expose: '5432' },
  'prom/prometheus': { expose: '9090' },
  'qmcgaw/gluetun': { expose: '8000 8388 8388/udp 8888', listens: '8000 8388 8888' },
  'quay.io/keycloak/keycloak:24.0': { expose: '8080 8443' },
  'quay.io/prometheus/node-exporter:latest': { expose: '9100' },
  'rabbitmq:3-management': { expose: '4369 5671 5672 15671 15672 15691 15692 25672' },
  'redis:7': { expose: '6379' },
  'redis:alpine': { expose: '6379' },
  'traefik:v3.0': { expose: '80', listens: '80 8080' },
};

/**
 * The entrypoint of the substitute images. Depending on the command, it exits with 0 (`migrate`), exits with 1
 * (`crash`), sleeps (`worker`) or serves HTTP.
 */
const entry = `case "$*" in
  *migrate*) exit 0 ;;
  *crash*) exit 1 ;;
  *worker*) exec sleep 1000000 ;;
esac
exec serve $0`;

/** Busybox-based substitutes for the programs that health checks run. */
const tools = `busybox --install -s /bin
cat >/bin/curl <<'END'
#!/bin/sh
for url; do :; done
exec wget -q -O - "$(echo "$url" | sed 's|\\(://[^/]*\\).*|\\1/|')"
END
echo '#!/bin/sh' >/bin/pg_isready
chmod +x /bin/curl /bin/pg_isready`;

export async function importSubstitutes(engine: TestEngine): Promise<void> {
  const container = 'stand-in';
  await engine.docker('run', '--name', container, 'acme/plain', 'sh', '-c', tools);
  for (const [name, { expose, listens = expose }] of Object.entries(images)) {
    const served = `${name.replace(/^.*\/|:[^:]*$/g, '')} ${listens.replaceAll(/ ?\d+\/udp/g, '')}`;
    const changes = [
      `ENTRYPOINT ${JSON.stringify(['sh', '-c', entry, served])}`,
      'CMD []',
      ...(expose === '' ? [] : [`EXPOSE ${expose}`]),
    ];
    await engine.docker('commit', ...changes.flatMap((change) => ['--change', change]), container, name);
  }
  await engine.docker('rm', container);
}
