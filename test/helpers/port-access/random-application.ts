/** Generates an application with one service for each way to publish a port, on random networks and hosts. */
import { SeededRandom } from '../sim/seeded-random.ts';

/** Each service also listens on this port, which nothing declares. */
export const undeclaredPort = 9100;

const bindings = ['none', 'same', 'filtered', 'dynamic', 'loopback', 'bridge', 'network'] as const;

export interface RandomService {
  readonly name: string;
  readonly binding: (typeof bindings)[number];
  /** The port that the entry of `ports` is about, and perhaps another one that is only exposed. */
  readonly ports: readonly [number, ...number[]];
  readonly hostPort: number;
  readonly networks: readonly string[];
  readonly host: 0 | 1;
}

export function randomServices(seed: number): readonly RandomService[] {
  const random = new SeededRandom(seed);
  const pick = <T>(...all: readonly T[]): T => all[Math.floor(random.next() * all.length)]!;
  return bindings.map((binding, index) => {
    const port = 8000 + index;
    const isRenumbered = binding === 'filtered' || (binding !== 'same' && pick(true, false));
    const outer = binding === 'network' ? ['a-local'] : pick(['front'], ['back'], ['front', 'back']);
    // Docker publishes through the first network by name.
    const further = binding === 'network' ? pick(['front'], ['back'], ['inner']) : pick([], ['inner']);
    return {
      name: `${binding}-port`,
      binding,
      // A renumbered port gets a cluster port only if it is the service's only one.
      ports: binding === 'filtered' ? [port] : pick<RandomService['ports']>([port], [port], [port, 8500 + port]),
      hostPort: isRenumbered ? port + 1000 : port,
      networks: binding === 'none' && pick(true, false) ? ['inner'] : [...outer, ...further],
      host: pick(0, 1),
    };
  });
}

function definitionOf({ name, binding, ports, hostPort, networks }: RandomService): object {
  const mapping = `${hostPort}:${ports[0]}`;
  const entries: Partial<Record<RandomService['binding'], string[]>> = {
    none: [],
    dynamic: [String(ports[0])],
    loopback: [`127.0.0.1:${mapping}`],
    bridge: [`172.17.0.1:${mapping}`],
  };
  const serve = (port: number): string =>
    `mkdir /${port}; echo ${name}:${port} >/${port}/index.html; httpd -p ${port} -h /${port}`;
  return {
    image: 'busybox',
    command: ['sh', '-c', `${[undeclaredPort, ...ports].map(serve).join('; ')}; sleep 1d`],
    stop_signal: 'SIGKILL',
    labels: { SERVICE_CHECK_TCP: 'true' },
    expose: ports,
    ports: entries[binding] ?? [mapping],
    networks,
  };
}

/** Each port responds with `SERVICE:PORT`. */
export function projectOf(name: string, services: readonly RandomService[], hosts: readonly string[]) {
  return {
    name,
    'x-portolan': {},
    services: Object.fromEntries(
      services.map((each) => [each.name, { ...definitionOf(each), 'x-hosts': hosts[each.host] }]),
    ),
    networks: {
      'a-local': { driver_opts: { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' } },
      front: {},
      back: {},
      inner: { internal: true },
    },
  };
}
