/**
 * A server and a client agent with Docker, on a link of their own. The benchmark reaches them through other interfaces,
 * so the RPC traffic of that link is the client's alone.
 */
import { type Host, Network } from '../../helpers/agents/namespaces.ts';
import { startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { createCertificates, managementToken, SecureAgent } from '../../engine/calls-by-name/secure-agent.ts';
import { dnsmasq, runIn } from '../../engine/support/router.ts';

const [serverAddress, clientAddress] = ['10.99.0.1', '10.99.0.2'];
/** The Compose project of the container that looks up short names. */
export const callerProject = 'shop';

const byInterface = 'map { "cluster" : "client", "eth0" : "readers" }';
const counters = `table ip traffic {
  counter client {}
  counter readers {}
  chain received { type filter hook input priority 0; tcp dport 8300 counter name iifname ${byInterface}; }
  chain sent { type filter hook output priority 0; tcp sport 8300 counter name oifname ${byInterface}; }
}`;

export class CatalogCluster {
  readonly network = new Network();
  readonly serverHost: Host = this.network.addHost('server');
  readonly server: SecureAgent;
  #client: SecureAgent | undefined;
  #engine: TestEngine | undefined;
  #caller = { netns: '', gateway: '' };

  constructor() {
    const { directory } = this.network;
    const { netnsPath: netns, address } = this.serverHost;
    createCertificates(directory);
    // All readers of the benchmark connect from one address.
    const config = { bind_addr: '0.0.0.0', advertise_addr: serverAddress, limits: { rpc_max_conns_per_client: 1000 } };
    this.server = new SecureAgent({ role: 'server', directory, netns, address, config });
  }

  async start(): Promise<void> {
    const engine = (this.#engine = await startEngine({ own: true }));
    const { serverHost, server } = this;
    const up = (address: string): string => `ip address add ${address}/24 dev cluster; ip link set cluster up`;
    await runIn(
      engine.netns,
      'sh',
      '-ec',
      `ip link add cluster type veth peer name cluster netns ${serverHost.netns}; ${up(clientAddress)}`,
    );
    serverHost.run('sh', '-ec', `${up(serverAddress)}; echo "$1" | nft -f -`, '-', counters);
    // It answers the short names that the client does not know yet.
    serverHost.spawn([...dnsmasq, '--local=/#/'], { stdio: 'ignore' }).unref();
    await server.start();
    await server.createLookupToken();

    this.#client = new SecureAgent({
      ...{ role: 'client', directory: this.network.directory, netns: engine.netns, address: engine.hostAddress },
      env: { DOCKER_HOST: engine.host },
      config: {
        ...{ bind_addr: clientAddress, retry_join: [serverAddress], recursors: [serverAddress] },
        ...{ virtual_addresses: { enabled: true }, container_dns: true },
        registrator: { enabled: true, default_token: managementToken },
      },
    });
    await this.#client.start();
    // Only a host with an unpublished port follows the members.
    const labels = [
      `com.docker.compose.project=${callerProject}`,
      'com.docker.compose.oneoff=False',
      'SERVICE_NAME=caller',
      'SERVICE_CLUSTER_PORTS=80',
    ];
    const id = await engine.run(...labels.map((label) => `--label=${label}`), 'acme/one');
    const format = '{{.State.Pid}} {{.NetworkSettings.Networks.bridge.Gateway}}';
    const [pid, gateway = ''] = (await engine.docker('inspect', '-f', format, id)).split(' ');
    this.#caller = { netns: `/proc/${pid}/ns/net`, gateway };
    await this.untilMember(serverAddress);
    await this.untilResolved('caller.virtual.consul');
  }

  /** Returns the bytes of all RPC packets so far, in both directions: of the client agent, or of the benchmark's readers. */
  async rpcBytes(counter: 'client' | 'readers'): Promise<number> {
    const text = await runIn(this.serverHost.netnsPath, 'nft', 'list', 'counter', 'ip', 'traffic', counter);
    return Number(/bytes (\d+)/.exec(text)![1]);
  }

  /** Waits until the client's kernel admits the address. */
  async untilMember(address: string): Promise<void> {
    const get = ['nft', 'get', 'element', 'ip', 'portolan', 'members', `{ ${address} }`];
    await waitUntil(
      `the member ${address}`,
      () => runIn(this.#engine!.netns, ...get).then(Boolean, () => false),
      120_000,
    );
  }

  /** Repeats a lookup from the container without a pause. @returns the time of the first address. */
  async untilResolved(name: string): Promise<number> {
    const { netns, gateway } = this.#caller;
    for (const endMs = performance.now() + 60_000; performance.now() < endMs;) {
      const output = await runIn(netns, 'dig', '+short', `@${gateway}`, name).catch(() => '');
      if (output.startsWith('198.')) return performance.now();
    }
    throw new Error(`${name} does not resolve\n${this.#client!.log}`);
  }

  async close(): Promise<void> {
    await Promise.all([this.#client?.kill(), this.server.kill()]);
    await this.#engine?.close();
    this.network.close();
  }
}
