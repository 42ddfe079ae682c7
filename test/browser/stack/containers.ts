/** The 20 containers of the sample stack: three Compose projects, an ECS task and a standalone container. */

export interface StackContainer {
  /** The index of the node, from 0 to 2. */
  readonly node: number;
  readonly name: string;
  readonly image: string;
  readonly port: number;
  /** The host port, or null if the port is not published. */
  readonly published: number | null;
  readonly labels: Readonly<Record<string, string>>;
  /** The status and body that the container initially returns to health checks. The default status is 200. */
  readonly health?: readonly [status: number, body: string];
}

type Labels = StackContainer['labels'];

const compose = (project: string, service: string): Labels => ({
  'com.docker.compose.project': project,
  'com.docker.compose.service': service,
  SERVICE_NAME: service,
});

const ecs = (container: string): Labels => ({
  'com.amazonaws.ecs.task-arn': 'arn:aws:ecs:eu-west-1:111122223333:task/prod/8f03e41256d04a0b9c1e7a52c3f6d9b4',
  'com.amazonaws.ecs.task-definition-family': 'billing',
  'com.amazonaws.ecs.container-name': container,
  SERVICE_NAME: container,
});

const traefik = (router: string, rule: string): Labels => ({
  'traefik.enable': 'true',
  [`traefik.http.routers.${router}.rule`]: rule,
  [`traefik.http.routers.${router}.entrypoints`]: 'websecure',
  [`traefik.http.routers.${router}.tls.certresolver`]: 'letsencrypt',
});

const httpCheck = { SERVICE_CHECK_HTTP: '/health' };

const web = (node: number, replica: number): StackContainer => ({
  node,
  name: `shop-web-${replica}`,
  image: 'shop/web:2.3.1',
  port: 80,
  published: 8080 + replica,
  labels: {
    ...compose('shop', 'web'),
    ...traefik('web', 'Host(`shop.example.com`)'),
    ...httpCheck,
    SERVICE_TAGS: 'v2',
    SERVICE_VERSION: '2.3.1',
  },
});

const api = (node: number, replica: number): StackContainer => ({
  node,
  name: `shop-api-${replica}`,
  image: 'shop/api:1.14.0',
  port: 3000,
  published: 3100 + replica,
  labels: {
    ...compose('shop', 'api'),
    ...traefik('api', 'Host(`shop.example.com`) && PathPrefix(`/api`)'),
    ...httpCheck,
    SERVICE_TAGS: 'v1',
    SERVICE_VERSION: '1.14.0',
    SERVICE_TEAM: 'checkout',
  },
});

/** Describes the only container of a Compose service on a node. */
function single(node: number, name: string, image: string, port: number, labels: Labels = {}): StackContainer {
  const [project = '', service = ''] = name.split('-');
  return { node, name, image, port, published: port, labels: { ...compose(project, service), ...labels } };
}

export const stackContainers: readonly StackContainer[] = [
  { ...api(0, 1), health: [503, 'password authentication failed for user "api"'] },
  web(0, 1),
  web(0, 2),
  single(0, 'shop-postgres-1', 'postgres:16', 5432, { SERVICE_TAGS: 'primary' }),
  single(0, 'shop-redis-1', 'redis:7.4', 6379),
  { ...single(0, 'shop-worker-1', 'shop/worker:5.1', 9000, { SERVICE_NAME: 'worker' }), published: null },
  single(0, 'edge-traefik-1', 'traefik:v3.7', 443, { SERVICE_TAGS: 'public' }),
  single(0, 'monitoring-grafana-1', 'grafana/grafana:12.1', 3000, {
    ...traefik('grafana', 'Host(`grafana.example.com`)'),
    ...httpCheck,
  }),
  { node: 0, name: 'mailpit', image: 'axllent/mailpit:1.27', port: 1025, published: 1025, labels: {} },

  { ...api(1, 2), health: [503, 'connection pool exhausted: 20 of 20 connections are in use'] },
  web(1, 3),
  single(1, 'shop-postgres-2', 'postgres:16', 5432, { SERVICE_TAGS: 'replica' }),
  { ...single(1, 'shop-search-1', 'meilisearch:1.15', 7700, httpCheck), health: [429, 'the index is being rebuilt'] },
  single(1, 'monitoring-prometheus-1', 'prom/prometheus:v3.5', 9090, httpCheck),

  api(2, 3),
  web(2, 4),
  single(2, 'shop-rabbitmq-1', 'rabbitmq:4.1', 5672),
  single(2, 'monitoring-loki-1', 'grafana/loki:3.5', 3100, { SERVICE_CHECK_TCP: 'false' }),
  {
    node: 2,
    name: 'ecs-billing-42-invoices-d6f2b8a0c4e1f3a79b01',
    image: 'images.billing-production.eu-west-1.example.com/invoices:2026.12.3',
    port: 8000,
    published: 8000,
    labels: { ...ecs('invoices'), ...httpCheck },
  },
  {
    node: 2,
    name: 'ecs-billing-42-payments-reconciliation-worker-a2c9e7b5d1f0c8e64a00',
    image: 'images.billing-production.eu-west-1.example.com/payments-reconciliation-worker:2026.12.3',
    port: 8001,
    published: 8001,
    labels: { ...ecs('payments-reconciliation-worker'), ...httpCheck },
  },
];

export const sampleLogs: readonly string[] = [
  'level=info msg="starting server" pid=1',
  'level=info msg="connecting to the database" host=postgres.service.consul port=5432',
  'stderr:level=error msg="query failed" error="password authentication failed for user \\"api\\""',
  'level=info msg="request" method=GET path=/health status=503 duration=4ms',
];
