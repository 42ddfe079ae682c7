// Starts the built agent in network namespaces, and checks the addresses that it chooses at a first start and after an
// upgrade. It requires root.
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { earlierCheckout } from '../helpers/releases.ts';
import { inNamespace, publicInterface } from './support/address-namespace.ts';

const server = 'start_with -server -bootstrap';
const tailscale = `${publicInterface}; link tailscale0 100.64.0.5/32; link eth1 10.8.0.5/24`;
const anchor = `${publicInterface}; ip address add 10.10.0.5/16 dev eth0; link eth1 10.8.0.5/24`;
const withoutDad = 'sysctl -qw net.ipv6.conf.default.accept_dad=0';
const ipv6 = `${withoutDad}; link eth0 2a00::5/64; ip route add default via 2a00::1`;
const privateIpv6 = `${ipv6}; link eth1 fd00::5/64`;
const privacyOn = (name: string, address: string): string => `
  link ${name}; sysctl -qw net.ipv6.conf.${name}.use_tempaddr=2; ip address add ${address}/64 dev ${name} mngtmpaddr
  until ip address show dev ${name} temporary -tentative | grep -q inet6; do sleep 0.1; done`;
const privacy = `${withoutDad}; ${privacyOn('eth0', '2a00::5')}; ip route add default via 2a00::1`;

/**
 * `addresses` prints the advertise address and the address of services. `other_host LINK ADDRESS...` connects a second
 * host to a link, and `other COMMAND...` runs a command there. `await_alive ADDRESS` waits until that host's agent lists
 * the agent `one` at an address. `mock ADDRESS PORT TEXT` answers every HTTP request with a text.
 */
const functions = `
  addresses() {
    curl -fsS localhost:8500/v1/agent/self |
      jq -r '[.Member.Addr, (.. | .hostAddress? | objects | .ipv4 // .ipv6)] | join(" ")'
  }
  other() { nsenter --target=$other --net "$@"; }
  other_host() {
    unshare --net sleep infinity & other=$!
    until [ "$(readlink /proc/$other/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
    peer=veth-$1 && shift
    ip link set $peer netns $other; other ip link set lo up; other sysctl -qw net.ipv6.conf.$peer.accept_dad=0
    other ip link set $peer up
    for address; do other ip address add $address dev $peer; done
    other ip route add default dev $peer
  }
  other_agent() { other "$NODE" "$BUNDLE" agent -data-dir="$data/other" -node=other -retry-interval=1s "$@" >"$data/other.log" 2>&1 & }
  await_alive() {
    for attempt in $(seq 300); do
      other curl -fs localhost:8500/v1/agent/members |
        jq -r '.[] | select(.Name == "one" and .Status == 1) | .Addr' | grep -qxF "$1" && return
      sleep 0.2
    done
    cat "$data/log" "$data/other.log" >&2; exit 1
  }
  mock() {
    "$NODE" -e 'require("http").createServer((_, response) => response.end(process.argv[3]))
      .listen(process.argv[2], process.argv[1], () => console.log("listening"))' "$@" >"$data/log" &
    await listening; rm "$data/log"
  }`;

const run = (script: string, variables?: NodeJS.ProcessEnv): Promise<readonly string[]> =>
  inNamespace(`${functions}\n${script}`, variables);
const twice = (address: string): string => `${address} ${address}`;

describe.skipIf(engineSkipReason({ own: true }) !== undefined)(
  'an agent',
  { tags: 'release', timeout: 240_000 },
  () => {
    test.each([
      ['a private network and Tailscale', tailscale, server, '10.8.0.5'],
      ['an anchor address', anchor, server, '10.8.0.5'],
      ['a private IPv6 network to its cluster', privateIpv6, 'start_with -retry-join=fd00::1', 'fd00::5'],
      ['privacy extensions', privacy, server, '2a00::5'],
      [
        'privacy extensions on the network of its cluster',
        `${ipv6}; ${privacyOn('eth1', 'fd00::5')}`,
        'start_with -retry-join=fd00::1',
        'fd00::5',
      ],
      [
        'newer addresses that are deprecated, duplicate and tentative',
        `${ipv6}; ip address add 2a00::6/64 dev eth0 preferred_lft 0
      other_host eth0 2a00::7/64; sysctl -qw net.ipv6.conf.eth0.accept_dad=1 net.ipv6.conf.eth0.dad_transmits=1000
      ip address add 2a00::7/64 dev eth0; ip address add 2a00::8/64 dev eth0
      until ip address show dadfailed | grep -q inet6; do sleep 0.1; done`,
        server,
        '2a00::5',
      ],
      [
        'a bridge for virtual machines and a link without carrier',
        `${publicInterface}; ip link add vmbr1 up type bridge; ip address add 10.20.0.1/24 dev vmbr1
      link guest; ip link set guest master vmbr1
      link eth1 10.8.0.5/24; ip link set veth-eth1 down`,
        server,
        '203.0.113.5',
      ],
      [
        'a private default route, a public floating address and a VPN',
        'link eth0 203.0.113.9/32 10.0.0.5/24; ip route add default via 10.0.0.1; link wg0 10.8.0.5/24',
        server,
        '10.0.0.5',
      ],
    ])('on a host with %s takes the right address', async (_title, layout, start, expected) => {
      expect(await run(`${layout}; ${start} -registrator; addresses; stop`)).toEqual([twice(expected)]);
    });

    test.each([
      ['HOST_IP=0.0.0.0', '-registrator'],
      ['PORTOLAN_ADVERTISE_ADDR=0.0.0.0', ''],
    ])("on a bridge on EC2 takes the instance's address despite %s", async (variable, flags) => {
      const output = await run(`
      ip link delete docker0
      ip link add eth0 up type veth peer name peer0; ip link set peer0 up; ip address add 172.17.0.2/16 dev eth0
      ip address add 169.254.169.254/32 dev lo; mock 169.254.169.254 80 10.0.0.7
      export container=docker AWS_EXECUTION_ENV=AWS_ECS_EC2 ${variable}
      ${server} ${flags}; report; stop`);
      expect(output).toEqual(['10.0.0.7']);
    });

    test('joins an ECS task that has only an IPv6 address', async () => {
      const task = {
        tags: [{ key: 'a', value: 'b' }],
        containers: [{ networkInterfaces: [{ ipv6Address: '2a00::1' }] }],
      };
      const output = await run(`
      ${ipv6}; other_host eth0 2a00::1/64; other_agent -server -bootstrap
      mock 127.0.0.1 9000 '${JSON.stringify({ taskArns: ['one'], tasks: [task] })}'
      export AWS_ENDPOINT_URL=http://127.0.0.1:9000 AWS_REGION=eu-west-1 AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=key
      start_with -retry-interval=1s -retry-join='provider=aws service=ecs ecs_cluster=c tag_key=a tag_value=b'
      await_alive 2a00::5; report`);
      expect(output).toEqual(['2a00::5']);
    });

    describe('of version 0.10.0', () => {
      let variables: NodeJS.ProcessEnv;
      beforeAll(async () => {
        variables = { RELEASED: join(await earlierCheckout('0.10.0'), 'dist/portolan.js') };
      }, 480_000);

      /** Runs a command with the program of that version. */
      const released = (command: string): string => `current=$BUNDLE BUNDLE=$RELEASED; ${command}; BUNDLE=$current`;

      test('moves to its private address if it has no other members', async () => {
        const script = `${anchor}; ${released(server)}; report; stop; ${server} -registrator; addresses; stop`;
        expect(await run(script, variables)).toEqual(['10.10.0.5', twice('10.8.0.5')]);
      });

      test.each([
        ['Tailscale', tailscale, '203.0.113.5'],
        ['an anchor address', anchor, '10.10.0.5'],
      ])(
        'keeps its address as a first server with %s that another agent has joined',
        async (_title, layout, address) => {
          const script = `
        ${layout}; other_host eth0 203.0.113.1/24
        ${released(server)}; other_agent -retry-join=${address}; await_alive ${address}
        for start in first second; do stop; ${server} -registrator; addresses; done
        await_alive ${address}`;
          expect(await run(script, variables)).toEqual([twice(address), twice(address)]);
        },
      );

      test('keeps its address as a first server in a container whose network mode is unknown', async () => {
        const script = `
        ${tailscale}; other_host eth0 203.0.113.1/24; ip link delete docker0
        for name in eth1 tailscale0; do ip link set veth-$name down name peer-$name; ip link set peer-$name up; done
        export container=podman
        ${released(server)}; other_agent -retry-join=203.0.113.5; await_alive 203.0.113.5
        stop; ${server}; report; test ! -e "$data/agent/network.json"`;
        expect(await run(script, variables)).toEqual(['203.0.113.5']);
      });

      test('keeps its address as a client that was joined by a command and has left at a signal', async () => {
        const script = `
        ${tailscale}; other_host eth0 203.0.113.1/24; other_agent -server -bootstrap
        ${released('start_with')}
        until "$NODE" "$BUNDLE" join 203.0.113.1 >/dev/null 2>&1; do sleep 0.2; done
        await_alive 203.0.113.5; stop; grep -q '^leave' "$data/agent/serf/local.snapshot"
        start_with -registrator; addresses`;
        expect(await run(script, variables)).toEqual([twice('203.0.113.5')]);
      });

      test('keeps its public IPv6 address as a client that joins through a private network', async () => {
        const start = 'start_with -retry-join=fd00::1';
        const script = `${privateIpv6}; ${released(start)}; report; stop; ${start} -registrator; addresses`;
        expect(await run(script, variables)).toEqual(['2a00::5', twice('2a00::5')]);
      });

      const write = 'until other curl -fs -m 5 -XPUT localhost:8500/v1/kv/key >/dev/null; do sleep 0.2; done';
      const temporary = expect.stringMatching(/^2a00::\w+:/) as string;

      test.each([
        ['a client', '-retry-join=2a00::1', '-server -bootstrap', 'stop'],
        ['a first server', '-server -bootstrap', '-retry-join=2a00::5', '"$NODE" "$BUNDLE" leave >/dev/null; stop'],
      ])('replaces a temporary address with the stable one as %s that has left', async (_title, own, other, leave) => {
        const script = `
        ${privacy}; other_host eth0 2a00::1/64; other_agent ${other}
        ${released(`start_with -retry-interval=1s ${own}`)}; report; await_alive "$(report)"; ${write}
        ${leave}; start_with -retry-interval=1s -registrator ${own}; await_alive 2a00::5; ${write}; addresses`;
        expect(await run(script, variables)).toEqual([temporary, twice('2a00::5')]);
      });

      test('keeps a temporary address as a server that has not left, but its services get the stable one', async () => {
        const script = `
        ${privacy}; other_host eth0 2a00::1/64; other_agent -retry-join=2a00::5
        ${released(server)}; report; await_alive "$(report)"
        stop; ${server} -registrator; await 'Re-joined'; ${write}; addresses; grep conflict "$data/log" || true`;
        const [before, ...after] = await run(script, variables);
        expect([before, ...after]).toEqual([temporary, `${before} 2a00::5`]);
      });
    });
  },
);
