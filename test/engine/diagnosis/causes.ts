/** The ways in which a call fails, each with what `doctor` must say and with the repair that it advises. */
import type { Machine } from '../production/machine.ts';

export interface Scene {
  /** The caller's host. */
  readonly observer: Machine;
  /** The instances' host. */
  readonly other: Machine;
  /** Starts the container `NAME-1` of the service `NAME` on the other host, or replaces it. */
  serve(name: string, options?: readonly string[], command?: readonly string[]): Promise<unknown>;
  /** Starts or replaces a container on the caller's host. */
  startCaller(name: string, ...options: readonly string[]): Promise<unknown>;
  untilHealthy(name: string): Promise<unknown>;
  /** Runs a printed `portolan` command on the other host. */
  portolan(...args: readonly string[]): Promise<unknown>;
}

export interface Cause {
  readonly title: string;
  /** The host and port that the caller dials. */
  readonly call: string;
  /** The calling container. The default is `caller`. */
  readonly from?: string;
  /** What the caller dials after the repair, if the advice is to change that. */
  readonly repairedCall?: string;
  readonly code: string;
  /** It must match the first finding: its cause, its remedy and its command, each on one line. */
  readonly says: RegExp;
  /** Whether `doctor -cluster` lists the cause too. */
  readonly isClusterWide?: true;
  inject?(scene: Scene): Promise<unknown>;
  /** @param advice the groups of `says`. */
  repair?(scene: Scene, ...advice: readonly string[]): Promise<unknown>;
}

/** A web server that runs `onSignal` when it receives SIGUSR1. */
export const server = (onSignal = ':', listen = '80'): string[] => [
  'sh',
  '-c',
  `trap exit TERM; trap '${onSignal}' USR1; echo ok >/tmp/index.html; httpd -p ${listen} -h /tmp; while :; do sleep 1000 & wait; done`,
];
export const checked = ['-l', 'SERVICE_CHECK_HTTP=/', '-l', 'SERVICE_CHECK_INTERVAL=1s'];
export const published = ['-p', '80', ...checked];
export const agentDns = '--dns=172.17.0.1';
const clusterPort = ['-l', 'SERVICE_CLUSTER_PORTS=80'];
const healthcheck = (command: string): string[] => [`--health-cmd=${command}`, '--health-interval=2s'];

/** The labels by which Compose marks a service's container. */
export const inProject = (project: string, service: string): string[] =>
  Object.entries({ project, service, oneoff: 'False' }).map(
    ([key, value]) => `--label=com.docker.compose.${key}=${value}`,
  );

const runOther = ({ other }: Scene, name: string, ...options: readonly string[]): Promise<string> =>
  other.sh(
    `docker rm -f ${name} >/dev/null 2>&1; exec docker run -d --name=${name} "$@"`,
    ...options,
    'app:1',
    ...server(),
  );

/** The signal comes from the host, because a `docker exec` fails if the container exits before it returns. */
async function serveAndSignal(
  scene: Scene,
  name: string,
  onSignal: string,
  ...options: readonly string[]
): Promise<void> {
  await scene.serve(name, [...published, ...options], server(onSignal));
  await scene.untilHealthy(name);
  await scene.other.sh(`kill -USR1 $(docker inspect -f '{{.State.Pid}}' ${name}-1)`);
}

const pidOf = (name: string): string => `$(docker inspect -f '{{.State.Pid}}' ${name}-1)`;

/** Returns faults behind a cluster port. Both kinds of port must get the same diagnosis. */
function causesBehind(kind: 'ordinary' | 'private'): readonly Cause[] {
  const [hung, banning, filtered] = [`hung-${kind}`, `banning-${kind}`, `filtered-${kind}`];
  const serveAndRun = async (scene: Scene, name: string, script: string): Promise<void> => {
    const label = `SERVICE_CLUSTER_PORTS=80${kind === 'private' ? '/private' : ''}`;
    await scene.serve(
      name,
      ['--network=apps', '-l', label],
      ['sh', '-c', 'echo ok >/tmp/index.html; exec httpd -f -h /tmp'],
    );
    await scene.untilHealthy(name);
    await scene.other.sh(script);
  };
  const addressOf = (name: string): string =>
    `$(docker inspect -f '{{.NetworkSettings.Networks.apps.IPAddress}}' ${name}-1)`;
  return [
    {
      title: `a program that hangs behind its ${kind} port`,
      call: `${hung}.virtual.consul:80`,
      code: 'program_not_accepting',
      says: /times out\. .* does not accept connections/,
      // The connections fill the accept queue.
      inject: (scene) =>
        serveAndRun(
          scene,
          hung,
          `kill -STOP ${pidOf(hung)}; docker exec ${hung}-1 sh -c 'for i in $(seq 14); do timeout 1 nc 127.0.0.1 80 & done; wait'`,
        ),
      repair: ({ other }) => other.sh(`kill -CONT ${pidOf(hung)}`),
    },
    {
      title: `a container that bans the caller from its ${kind} port`,
      call: `${banning}.virtual.consul:80`,
      code: 'connection_refused',
      says: /A firewall rule in the container rejects it\.\n.* matches ([\d.]+)\. /,
      inject: (scene) =>
        serveAndRun(
          scene,
          banning,
          `nsenter -n -t ${pidOf(banning)} iptables -A INPUT -s ${scene.observer.address} -j REJECT`,
        ),
      repair: ({ other }, source) =>
        other.sh(`nsenter -n -t ${pidOf(banning)} iptables -D INPUT -s ${source} -j REJECT`),
    },
    {
      title: `a forward chain that blocks the ${kind} port`,
      call: `${filtered}.virtual.consul:80`,
      code: 'instance_unreachable',
      says: new RegExp(
        `drops it in the forward hook.* (inet ${kind} own) .*\\n.* from (\\S+) to the container's port (80)`,
      ),
      inject: (scene) =>
        serveAndRun(
          scene,
          filtered,
          `nft "table inet ${kind} { chain own { type filter hook forward priority 0; ip daddr ${addressOf(filtered)} drop; }; }"`,
        ),
      repair: ({ other }, chain, source, port) =>
        other.sh(`nft insert rule ${chain} ip saddr ${source} tcp dport ${port} accept`),
    },
  ];
}

/** These causes affect one name or one caller each, so they can exist together. */
export const separateCauses: readonly Cause[] = [
  ...causesBehind('ordinary'),
  ...causesBehind('private'),
  {
    title: 'a port that the name does not serve',
    call: 'multi.virtual.consul:8080',
    repairedCall: 'multi.virtual.consul:80',
    code: 'unknown_port',
    says: /^No instance of multi has port 8080\. The name serves only 80 and 81\./,
    inject: (scene) =>
      runOther(
        scene,
        'multi-1',
        ...['CLUSTER_PORTS=80,81', '80_NAME=multi', '81_NAME=multi'].map((it) => `--label=SERVICE_${it}`),
      ),
  },
  {
    title: 'a crash',
    call: 'orders.virtual.consul:80',
    code: 'container_crashed',
    says: /orders-1 of orders on \S+ crashed .* with exit code 3\.\n.* start .*\ndocker logs --tail 50 orders-1/,
    isClusterWide: true,
    inject: (scene) => serveAndSignal(scene, 'orders', 'exit 3'),
    repair: ({ other }) => other.docker('start', 'orders-1'),
  },
  {
    title: 'a lack of memory',
    call: 'reports.virtual.consul:80',
    code: 'container_out_of_memory',
    says: /reports-1 of reports on \S+ ran out of memory/,
    isClusterWide: true,
    inject: (scene) => serveAndSignal(scene, 'reports', 'exec tail /dev/zero', '--memory=16m', '--memory-swap=16m'),
    repair: (scene) => scene.serve('reports'),
  },
  {
    title: 'a restart loop',
    call: 'mailer.virtual.consul:80',
    code: 'restart_loop',
    says: /mailer-1 of mailer on \S+ is in a restart loop\. .* exit code 7/,
    isClusterWide: true,
    inject: (scene) => scene.serve('mailer', [...published, '--restart=always'], ['sh', '-c', 'exit 7']),
    repair: (scene) => scene.serve('mailer'),
  },
  {
    title: 'a port that is not published',
    call: 'search.virtual.consul:80',
    code: 'container_not_registered',
    says: /search-1 of search on \S+ is not registered\. Port 80\/tcp: not published/,
    isClusterWide: true,
    inject: (scene) => scene.serve('search', ['--expose=80']),
    repair: (scene) => scene.serve('search'),
  },
  {
    title: 'a port that is published on loopback',
    call: 'admin.virtual.consul:80',
    code: 'container_not_registered',
    says: /admin-1 of admin on \S+ is not registered\. .*127\.0\.0\.1/,
    isClusterWide: true,
    inject: (scene) => scene.serve('admin', ['-p', '127.0.0.1::80']),
    repair: (scene) => scene.serve('admin'),
  },
  {
    title: 'a misspelled label',
    call: 'billing.virtual.consul:80',
    code: 'container_misconfigured',
    says: /billing-1 on \S+ is misconfigured\. Label SERVICE_NAEM .* did you mean (SERVICE_NAME)\?/,
    isClusterWide: true,
    inject: (scene) => runOther(scene, 'billing-1', '-p', '80', '-l', 'SERVICE_NAEM=billing'),
    repair: (scene, label) => runOther(scene, 'billing-1', '-p', '80', '-l', `${label}=billing`),
  },
  {
    title: 'a failing check',
    call: 'payments.virtual.consul:80',
    code: 'check_failing',
    says: /payments-1 of payments on \S+ fails the check .*404 Not Found/,
    isClusterWide: true,
    inject: (scene) => serveAndSignal(scene, 'payments', 'rm /tmp/index.html'),
    repair: ({ other }) => other.docker('exec', 'payments-1', 'sh', '-c', 'echo ok >/tmp/index.html'),
  },
  {
    title: 'a HEALTHCHECK that fails from the start',
    call: 'ledger.virtual.consul:80',
    code: 'check_failing',
    says: /ledger-1 of ledger on \S+ fails its HEALTHCHECK.*cannot reach the database/i,
    isClusterWide: true,
    inject: (scene) =>
      scene.serve('ledger', [...clusterPort, ...healthcheck('[ -e /ready ] || ! echo cannot reach the database')]),
    repair: ({ other }) => other.docker('exec', 'ledger-1', 'touch', '/ready'),
  },
  {
    title: 'a forgotten drain',
    call: 'cart.virtual.consul:80',
    code: 'instance_drained',
    says: /cart-1 of cart on \S+ was drained .*\n.*\nportolan (drain -undo cart-1)/,
    isClusterWide: true,
    async inject(scene) {
      await scene.serve('cart');
      await scene.untilHealthy('cart');
      await scene.portolan('drain', '-wait=0s', '-min-healthy=0', 'cart-1');
    },
    repair: (scene, command) => scene.portolan(...command.split(' ')),
  },
  {
    title: 'a stopped container',
    call: 'invoices.virtual.consul:80',
    code: 'container_stopped',
    says: /invoices-1 of invoices on \S+ was stopped .*\n.*\n(docker start invoices-1)/,
    async inject(scene) {
      await scene.serve('invoices');
      await scene.untilHealthy('invoices');
      await scene.other.docker('stop', 'invoices-1');
    },
    repair: ({ other }, command) => other.sh(command),
  },
  {
    title: 'a port that never opens, because its program listens only on loopback',
    call: 'avatar.virtual.consul:80',
    code: 'check_failing',
    says: /its port is closed: .* only at 127\.0\.0\.1, [^.]*; listen on (0\.0\.0\.0) instead\.\nMake the program listen/,
    inject: (scene) => scene.serve('avatar', clusterPort, server(':', '127.0.0.1:80')),
    repair: (scene, address) => scene.serve('avatar', clusterPort, server(':', `${address}:80`)),
  },
  {
    title: 'a program that listens only on loopback, passes its HEALTHCHECK, and has no wait for its port',
    call: 'profile.virtual.consul:80',
    code: 'connection_refused',
    says: /is refused\. .* profile-1 listens only on 127\.0\.0\.1:80, .* ago\.\nMake it listen on (0\.0\.0\.0):80/,
    inject: (scene) =>
      scene.serve(
        'profile',
        [...clusterPort, '--label=SERVICE_CHECK_TCP=false', ...healthcheck('wget -Y off -qO- 127.0.0.1')],
        server(':', '127.0.0.1:80'),
      ),
    repair: (scene, address) => scene.serve('profile', clusterPort, server(':', `${address}:80`)),
  },
  {
    title: 'a program that closes every connection',
    call: 'gateway.virtual.consul:80',
    code: 'connection_closed',
    says: /is accepted and closed at once\. That is the instance gateway-1 on /,
    inject: (scene) => scene.serve('gateway', clusterPort, ['nc', '-ll', '-p', '80', '-e', 'true']),
    repair: (scene) => scene.serve('gateway'),
  },
  {
    title: 'a program that is missing from its image',
    call: 'export.virtual.consul:80',
    code: 'container_start_failed',
    says: /export-1 of export on \S+ could not be started: .*\/missing/,
    isClusterWide: true,
    inject: (scene) => scene.serve('export', published, ['/missing']).catch(() => undefined),
    repair: (scene) => scene.serve('export'),
  },
  {
    title: 'a misspelled name',
    call: 'stokc.virtual.consul:80',
    repairedCall: 'stock.virtual.consul:80',
    code: 'unknown_name',
    says: /^No service is named stokc\. Did you mean stock\.virtual\.consul\?/,
  },
  {
    title: 'the container port with a .service name',
    call: 'stock.service.consul:80',
    repairedCall: 'stock.virtual.consul:80',
    code: 'unknown_port',
    says: /stock\.service\.consul does not translate ports.*\n.* virtual name/,
  },
  {
    title: 'a service name without its domain',
    call: 'stock:80',
    repairedCall: 'stock.virtual.consul:80',
    code: 'full_name_needed',
    says: /^stock does not resolve in the container caller.*\nCall stock\.virtual\.consul\./,
  },
  {
    title: 'a caller without the dns setting',
    call: 'stock.virtual.consul:80',
    from: 'plain',
    code: 'caller_resolver',
    says: /does not resolve in the container plain\. The agent at 172\.17\.0\.1 does resolve it\..*\n.*"(--dns \S+)"/,
    inject: (scene) => scene.startCaller('plain'),
    repair: (scene, option) => scene.startCaller('plain', ...option.split(' ')),
  },
  {
    title: 'a caller on an internal network',
    call: 'stock.virtual.consul:80',
    from: 'inner',
    code: 'caller_isolated',
    says: /It is attached only to the internal network private/,
    async inject(scene) {
      await scene.observer.docker('network', 'create', '--internal', 'private');
      await scene.startCaller('inner', agentDns, '--network=private');
    },
    repair: ({ observer }) => observer.docker('network', 'connect', 'apps', 'inner'),
  },
  {
    title: 'an outdated extra_hosts entry',
    call: 'stock.virtual.consul:80',
    from: 'pinned',
    code: 'unexpected_address',
    says: /resolves to 10\.0\.0\.1 there\. That comes from an extra_hosts entry/,
    inject: (scene) => scene.startCaller('pinned', agentDns, '--add-host=stock.virtual.consul:10.0.0.1'),
    repair: (scene) => scene.startCaller('pinned', agentDns),
  },
  {
    title: 'a short name that SERVICE_NAME has replaced',
    call: 'cache:80',
    from: 'blog-web',
    code: 'full_name_needed',
    says: /^cache does not resolve in the container blog-web.*\n.* no label that sets its name/,
    inject: (scene) => scene.serve('cache', [...clusterPort, ...inProject('blog', 'cache')]),
    repair: (scene) => runOther(scene, 'cache-1', ...clusterPort, ...inProject('blog', 'cache')),
  },
  {
    title: 'a Compose service without SERVICE_CLUSTER_PORTS',
    call: 'queue:80',
    from: 'blog-web',
    code: 'short_name_missing',
    says: /^The container blog-queue on \S+ has no short name.*\n.* the label (SERVICE_CLUSTER_PORTS)/,
    inject: (scene) => runOther(scene, 'blog-queue', ...inProject('blog', 'queue')),
    repair: (scene, label) => runOther(scene, 'blog-queue', '-l', `${label}=80`, ...inProject('blog', 'queue')),
  },
  {
    title: 'a caller under another project name',
    call: 'feed:80',
    from: 'renamed-web',
    code: 'short_name_of_other_project',
    says: /^The name feed belongs to the Compose project (blog), and the container renamed-web does not\./,
    async inject(scene) {
      await runOther(scene, 'blog-feed', ...clusterPort, ...inProject('blog', 'feed'));
      await scene.startCaller('renamed-web', agentDns, '--network=apps', ...inProject('blog2', 'web'));
    },
    repair: (scene, project) =>
      scene.startCaller('renamed-web', agentDns, '--network=apps', ...inProject(project, 'web')),
  },
];

const stock = 'stock.virtual.consul:80';

/** Each of these causes breaks all calls between the two hosts. */
export const hostCauses: readonly Cause[] = [
  {
    title: "a firewall on the instance's host",
    call: stock,
    code: 'instance_unreachable',
    says: /times out\. That is the instance stock-2 on \S+ It arrives .* that host drops it .*\n.* TCP port (\d+) .* prerouting/,
    inject: ({ observer, other }) =>
      other.sh(
        `nft 'table ip firewall { chain in { type filter hook prerouting priority raw; ip saddr ${observer.address} tcp dport 32768-65535 tcp flags == syn drop; }; }'`,
      ),
    // Later tests call the cluster ports too.
    repair: ({ other }, port) =>
      other.sh(
        `nft 'insert rule ip firewall in tcp dport ${port} accept; insert rule ip firewall in tcp dport 56000-60999 accept'`,
      ),
  },
  {
    title: "a rule in DOCKER-USER on the caller's host",
    call: stock,
    code: 'caller_blocked',
    says: /times out\. .* drops it in the forward hook\. The host itself connects.*\n.* chains (DOCKER-USER) /,
    inject: ({ observer }) => observer.sh('iptables -I DOCKER-USER -o eth0 -j DROP'),
    repair: ({ observer }, chain) => observer.sh(`iptables -D ${chain} -o eth0 -j DROP`),
  },
  {
    title: 'a firewall that blocks port 53 for containers',
    call: stock,
    code: 'caller_dns_blocked',
    says: /The agent's DNS server at 172\.17\.0\.1:53 does not respond.*\n.* port 53 from the container networks to (\S+) in this host's INPUT/,
    inject: ({ observer }) => observer.sh('iptables -A INPUT ! -i lo -p udp --dport 53 -j REJECT'),
    repair: ({ observer }, address) => observer.sh(`iptables -I INPUT -d ${address} -p udp --dport 53 -j ACCEPT`),
  },
  {
    title: "ip_forward=0 on the caller's host",
    call: stock,
    code: 'ip_forwarding_disabled',
    says: /^IP forwarding is off\. .*\nRun "(sysctl [^"]+)"/,
    isClusterWide: true,
    inject: ({ observer }) => observer.sh('sysctl -w net.ipv4.ip_forward=0'),
    repair: ({ observer }, command) => observer.sh(command),
  },
  {
    title: "ip_forward=0 on the instance's host",
    call: stock,
    code: 'ip_forwarding_disabled',
    says: /^On \S+: IP forwarding is off\. .*\nRun "(sysctl [^"]+)"/,
    inject: ({ other }) => other.sh('sysctl -w net.ipv4.ip_forward=0'),
    repair: ({ other }, command) => other.sh(command),
  },
  {
    title: 'a host that is cut off',
    // This case mostly waits. In ordinary runs, engine/production also asks doctor about a host without power.
    call: stock,
    code: 'host_down',
    says: /^The host \S+ .* is down, or cut off/,
    inject: ({ other }) => other.setLink('down'),
    repair: ({ other }) => other.setLink('up'),
  },
];
