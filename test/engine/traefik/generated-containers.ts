/** Generates containers with the Traefik labels, ports and networks that people use with Traefik's Docker provider. */
import type { SeededRandom } from '../../helpers/sim/seeded-random.ts';

/** Traefik is attached only to this network. */
export const proxyNetwork = 'proxy';
export const backendNetwork = 'backend';
/** The containers listen on all of these ports, so that a route to a wrong port gets a recognizable response. */
const listeningPorts = [80, 3000, 8000, 9100];
/** Each container has its own block of host ports. They are below the range of ephemeral ports. */
const firstHostPort = 10_000;
const hostPortsPerContainer = 20;

export interface GeneratedContainer {
  readonly name: string;
  /** The arguments of `docker run`. */
  readonly args: readonly string[];
  /** Whether the container starts on the backend network and must also be attached to the proxy's network. */
  readonly joinsProxyLater: boolean;
  /** The routers, whose names are also their host names, with the response of the port that each is meant for. */
  readonly routes: readonly { readonly router: string; readonly intended: string }[];
}

/** @param middleware A middleware that another container defines. */
export function generateContainer(
  random: SeededRandom,
  index: number,
  hostAddress: string,
  middleware: string,
): GeneratedContainer {
  const name = `c${index}`;
  const pick = <T>(...choices: readonly T[]): T => choices[random.integer(choices.length)]!;
  let nextHostPort = firstHostPort + index * hostPortsPerContainer;
  const mode = pick('published', 'published', 'published', 'internal', 'internal', 'host');
  const ports = mode === 'host' ? listeningPorts.map(() => nextHostPort++) : listeningPorts;
  const joinsProxyLater = mode !== 'host' && pick(true, false, false);
  const args = [`--network=${mode === 'host' ? 'host' : joinsProxyLater ? backendNetwork : proxyNetwork}`];
  const labels = [`SERVICE_NAME=${name}`, 'traefik.enable=true'];
  if (mode === 'internal') labels.push('SERVICE_INTERNAL=true');
  if (joinsProxyLater) labels.push(`traefik.docker.network=${proxyNetwork}`);

  const exposed = ports.filter(() => pick(true, true, false));
  for (const port of exposed) {
    const addresses =
      mode === 'host'
        ? []
        : pick([], [''], [''], [''], ['127.0.0.1:'], [`${hostAddress}:`], ['127.0.0.1:', `${hostAddress}:`]);
    args.push(`--expose=${port}`);
    for (const address of addresses)
      args.push('-p', `${address}${pick(true, true, false) ? nextHostPort++ : address === '' ? 0 : ''}:${port}`);
    if (random.integer(12) === 0) labels.push(`SERVICE_${port}_IGNORE=yes`);
  }

  const serviceCount = pick(0, 0, 1, 1, 1, 2, 2);
  const offset = random.integer(ports.length);
  const routes = Array.from({ length: Math.max(1, serviceCount) }, (_, number) => {
    const router = `${name}r${number}`;
    const service = serviceCount === 0 ? name : `${name}s${number}`;
    const port = serviceCount === 0 ? exposed[0] : ports[(offset + number) % ports.length];
    const [routerPrefix, servicePrefix] = [`traefik.http.routers.${router}`, `traefik.http.services.${service}`];
    labels.push(`${routerPrefix}.rule=Host(\`${router}\`)`);
    if (serviceCount === 2 || pick(true, false))
      labels.push(`${routerPrefix}.service=${service}${pick('', '@docker')}`);
    if (pick(true, false)) labels.push(`${routerPrefix}.middlewares=${middleware}${pick('', '@docker')}`);
    if (serviceCount > 0) labels.push(`${servicePrefix}.${pick('loadbalancer', 'loadBalancer')}.server.port=${port}`);
    if (serviceCount === 1 && pick(true, false, false)) {
      labels.push(
        `${servicePrefix}.loadbalancer.healthcheck.path=/`,
        `${servicePrefix}.loadbalancer.healthcheck.port=${pick(...ports)}`,
      );
    }
    return { router, port };
  });
  // The other router must keep working if nothing listens on the port of one router.
  const deadPort = serviceCount === 2 && pick(true, false, false) ? pick(...routes).port : undefined;
  const command = ['acme/plain', 'serve', name, ...ports.filter((port) => port !== deadPort).map(String)];
  return {
    name,
    args: ['--name', name, ...args, ...labels.flatMap((label) => ['-l', label]), ...command],
    joinsProxyLater,
    routes: routes.map(({ router, port }) => ({ router, intended: `${name}:${port}` })),
  };
}

/** Generates a container that defines a shared middleware and has a placeholder port, like Traefik's own container. */
export function middlewareContainer(random: SeededRandom, middleware: string): readonly string[] {
  const labels = [
    `SERVICE_NAME=${middleware}`,
    'traefik.enable=true',
    `traefik.http.middlewares.${middleware}.headers.customresponseheaders.x-shared=yes`,
    `traefik.http.services.${middleware}.loadbalancer.server.port=9999`,
  ];
  const variants = [[], ['-p', '80'], ['--expose=80', '-l', 'SERVICE_INTERNAL=true']];
  const options = [`--network=${proxyNetwork}`, ...variants[random.integer(variants.length)]!];
  return [
    '--name',
    middleware,
    ...options,
    ...labels.flatMap((label) => ['-l', label]),
    'acme/plain',
    'serve',
    middleware,
    '80',
  ];
}
