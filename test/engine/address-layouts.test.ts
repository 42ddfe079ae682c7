// Starts the built agent without an address setting in network namespaces that have several addresses.
import { describe, expect, onTestFinished, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason } from '../helpers/engine/images/base-images.ts';
import { waitUntil } from '../helpers/wait.ts';
import { Host } from './connect-by-name/host.ts';
import { inNamespace, publicInterface } from './support/address-namespace.ts';

describe.skipIf(engineSkipReason({ own: true }) !== undefined)('the address of a host', { timeout: 180_000 }, () => {
  test.each([
    ['Tailscale', `${publicInterface}; link tailscale0 100.64.0.5/32`, 'link eth1 10.8.0.5/24'],
    ['a floating address', publicInterface, 'link eth1 10.8.0.5/24 10.8.0.99/32'],
    ['an anchor address', `${publicInterface}; ip address add 10.10.0.5/16 dev eth0`, 'link eth1 10.8.0.5/24'],
    [
      'a LAN behind NAT and a VPN with policy routing',
      'link eth0 192.168.1.5/24; ip route add default via 192.168.1.1; ip rule add lookup 52',
      'link eth1 10.8.0.5/32; ip route add 10.8.0.0/24 dev eth1 table 52',
    ],
  ])('with %s is on the network of the join address, and the agent waits for it', async (_title, others, network) => {
    const reports = await inNamespace(`
      ${others}; ${network}
      start; report; stop
      ip link delete eth1
      start; report
      ${network}
      await 'agent running'; report; stop`);
    expect(reports).toEqual(['10.8.0.5', 'waits', '10.8.0.5']);
  });

  test('survives an upgrade from a release that stored no network, and the waiting agent can be stopped', async () => {
    const reports = await inNamespace(`
      ${publicInterface}; link eth1 10.9.0.5/24
      start; report; await 'joining'; stop
      rm "$data/agent/network.json"
      link wg0 10.8.0.5/24
      start; report; stop
      ip link delete eth1; ip link delete wg0
      start; report
      kill $!; wait $! && echo stopped`);
    expect(reports).toEqual(['10.9.0.5', '10.9.0.5', 'waits', 'stopped']);
  });

  test('follows the host while a server is alone, and is kept once that server has had a client', async () => {
    const reports = await inNamespace(`
      ${publicInterface}; link wg0 10.8.0.1/24
      start -server -bootstrap; report; stop
      ip link delete wg0; link eth1 10.9.0.5/32
      start -server -bootstrap; report
      "$NODE" "$BUNDLE" agent -data-dir="$data/client" -node=two -join=10.9.0.5:8301 \\
        -serf-lan-port=9301 -http-port=-1 -dns-port=-1 >/dev/null &
      timeout 60 sh -c 'until grep -q "hasMembers.:true" "$1"; do sleep 0.1; done' - "$data/agent/network.json"
      kill -KILL $!
      stop
      ip link delete eth1
      start -server -bootstrap; report; stop`);
    expect(reports).toEqual(['10.8.0.1', '10.9.0.5', 'waits']);
  });

  test('is a warning of doctor if it is public and the server has a private one', async () => {
    const output = await inNamespace(`
      unshare --net sleep infinity & server=$!
      until [ "$(readlink /proc/$server/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
      ${publicInterface}
      ip link set veth-eth0 netns $server
      nsenter --target=$server --net sh -ec '
        ip link set lo up; ip link set veth-eth0 up
        ip address add 203.0.113.1/24 dev veth-eth0; ip address add 10.8.0.1/24 dev veth-eth0
        "$NODE" "$BUNDLE" agent -data-dir="$1/server" -node=server -server -bootstrap -bind=10.8.0.1 >"$1/log" 2>&1 &' - "$data"
      await 'agent running'; rm "$data/log"
      start; await 'public_address'
      "$NODE" "$BUNDLE" doctor
      "$NODE" "$BUNDLE" doctor -cluster`);
    const warning = /Services use a public address.*203\.0\.113\.5 on eth0/;
    expect(output.filter((line) => warning.test(line))).toHaveLength(2);
  });
});

const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
const recoveryMsMax = 240_000;

describe.skipIf(skipReason !== undefined)(
  'a Docker host without other members',
  { tags: 'release', timeout: 900_000 },
  () => {
    /** Replaces the host's only network, which leads to no other machine. */
    const connect = (host: Host, name: string, prefix: string, last = 5): Promise<string> =>
      host.run(
        'sh',
        '-ec',
        `ip link delete veth-uplink 2>/dev/null || true
        ip link add ${name} up type veth peer name veth-uplink; ip link set veth-uplink up
        ip address add ${prefix}.${last}/24 dev ${name}; ip route add default via ${prefix}.1`,
      );

    async function startHost(...flags: readonly string[]): Promise<Host> {
      const build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
      onTestFinished(() => build.engine.close(), recoveryMsMax);
      const host = new Host('one', build);
      await host.run('ip', 'address', 'flush', 'dev', build.engine.hostInterface);
      await connect(host, 'wlan0', '192.168.1');
      await host.startAgent('192.168.1.1', ['-server', '-bootstrap-expect=1', ...flags]);
      const labels = ['-l', 'SERVICE_NAME=shop', '-l', 'SERVICE_CHECK_HTTP=/'];
      await host.start('shop', '-p', '8080:80', ...labels, 'acme/plain', 'serve', 'shop', '80');
      await host.start('caller', 'acme/plain');
      await expectServiceAt(host, '192.168.1.5');
      return host;
    }

    async function expectServiceAt(host: Host, address: string): Promise<void> {
      const isPassing = async (): Promise<boolean> =>
        (await host.dig('shop.service.consul', '+short').catch(() => '')) === address;
      await waitUntil(`a healthy service at ${address}`, isPassing, recoveryMsMax);
      const responds = async (): Promise<boolean> =>
        (await host.fetch('caller', 'http://shop.virtual.consul/')) === 'shop:80' &&
        (await host.problems()).length === 0;
      await waitUntil('a call by name, and no problem', responds, recoveryMsMax);
      expect(await host.portolan('doctor', '-metadata=never')).toMatch(/^No problems found/);
    }

    test("with the manual's command follows a dock in another subnet, and works offline", async () => {
      const host = await startHost('-bind=127.0.0.1');
      await connect(host, 'eth0', '10.20.0');
      await expectServiceAt(host, '10.20.0.5');
      await host.run('ip', 'link', 'delete', 'eth0');
      await expectServiceAt(host, host.gateway);
    });

    test('restarts with a new lease, although its join address is the former one', async () => {
      const host = await startHost('-retry-join=192.168.1.5');
      await host.docker('stop', 'portolan');
      await connect(host, 'wlan0', '192.168.1', 77);
      await host.docker('start', 'portolan');
      await expectServiceAt(host, '192.168.1.77');
      await connect(host, 'eth0', '10.20.0');
      await expectServiceAt(host, '10.20.0.5');
    });
  },
);
