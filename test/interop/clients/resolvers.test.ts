// Tests DNS resolvers that forward to Portolan, configured as users would. Each must resolve existing names and report
// missing ones. The resolvers validate responses, so they fail if Portolan violates a DNS rule.
import { createSocket } from 'node:dgram';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Answer, decode, encode, type RecordType } from 'dns-packet';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { type ScriptedRecursor, startRecursor } from '../../helpers/dns-client.ts';
import { type Client, debianClient, describeWith } from '../../helpers/programs/clients.ts';
import { Program } from '../../helpers/programs/program.ts';

const ports = { http: 23_400, dns: 23_401 } as const;
const resolverPort = 23_402;
const host = '127.0.0.1';
/**
 * The timeout of one query (ms). A resolver can be slow while it starts, or when it queries each label of a name
 * separately.
 */
const responseLimitMs = 2_000;

const directory = mkdtempSync(join(tmpdir(), 'portolan-resolvers-'));
/** A mock upstream DNS server. It resolves a database's name through two CNAME records, as cloud providers do. */
let outside: ScriptedRecursor;
let agent: AgentProcess;

const chain = [
  'db.example.test. 5 IN CNAME db.region1.example.test.',
  'db.region1.example.test. 5 IN CNAME ec2-1.example.test.',
];

beforeAll(async () => {
  outside = await startRecursor([
    { name: 'db.example.test.', type: 'A', answer: [...chain, 'ec2-1.example.test. 5 IN A 192.0.2.5'] },
    { name: 'db.example.test.', type: 'AAAA', answer: [...chain, 'ec2-1.example.test. 5 IN AAAA 2001:db8::5'] },
    { name: 'db.region1.example.test.', type: 'A', answer: [chain[1]!, 'ec2-1.example.test. 5 IN A 192.0.2.5'] },
    {
      name: 'db.region1.example.test.',
      type: 'AAAA',
      answer: [chain[1]!, 'ec2-1.example.test. 5 IN AAAA 2001:db8::5'],
    },
    { name: 'ec2-1.example.test.', type: 'A', answer: ['ec2-1.example.test. 5 IN A 192.0.2.5'] },
    { name: 'ec2-1.example.test.', type: 'AAAA', answer: ['ec2-1.example.test. 5 IN AAAA 2001:db8::5'] },
    { name: '*', rcode: 'NXDOMAIN' },
  ]);
  agent = new AgentProcess({ ports, args: ['-registrator=false', `-recursor=${host}:${outside.port}`] });
  await agent.start();
  for (const body of [
    { Node: 'n1', Address: '10.0.0.1', Service: { Service: 'web', Port: 80, Tags: ['v1.2'] } },
    { Node: 'n8.dom.example', Address: '10.0.0.8' },
    { Node: 'al', Address: 'web.service.consul', Service: { Service: 'alias', Port: 80 } },
    { Node: 'ex', Address: 'db.example.test', Service: { Service: 'database', Port: 80 } },
  ]) {
    expect((await agent.request('PUT', '/v1/catalog/register', body)).status).toBe(200);
  }
  const query = { Name: 'near.web', Service: { Service: 'web' } };
  expect((await agent.request('POST', '/v1/query', query)).status).toBe(200);
});

afterAll(async () => {
  await agent?.close();
  outside?.stop();
  rmSync(directory, { recursive: true, force: true });
});

interface Reply {
  readonly code: number;
  /** The type and data of each record in the answer section. */
  readonly answer: readonly string[];
}

/** Queries the resolver without EDNS, as a typical application does. */
async function sendQuery(name: string, type: RecordType): Promise<Reply | undefined> {
  const socket = createSocket('udp4');
  try {
    const received = new Promise<Buffer | undefined>((done) => {
      socket.once('message', done);
      setTimeout(done, responseLimitMs, undefined).unref();
    });
    socket.send(encode({ type: 'query', id: 7, flags: 0x0100, questions: [{ type, name }] }), resolverPort, host);
    const message = await received;
    if (message === undefined) return undefined;
    const { flags = 0, answers = [] } = decode(message);
    return { code: flags & 0xf, answer: answers.map(textOf) };
  } finally {
    socket.close();
  }
}

function textOf(answer: Answer): string {
  switch (answer.type) {
    case 'A':
    case 'AAAA':
    case 'CNAME':
    case 'PTR':
      return `${answer.type} ${answer.data}`;
    case 'SRV':
      return `SRV ${answer.data.port} ${answer.data.target}`;
    default:
      return answer.type;
  }
}

/** Repeats the query until the resolver has started and responds. */
async function queryWhenReady(program: Program, name: string, type: RecordType): Promise<Reply> {
  return await waitUntil(
    () => `a response for ${name}\n${program.log}`,
    () => sendQuery(name, type),
  );
}

const nothing = { code: 0, answer: [] };
const unknown = { code: 3, answer: [] };
const toDatabase = ['CNAME db.example.test', 'CNAME db.region1.example.test', 'CNAME ec2-1.example.test'];

/** Names below `service.consul`, because some setups forward only that zone. */
const services: [string, RecordType, Reply][] = [
  ['web.service.consul', 'A', { code: 0, answer: ['A 10.0.0.1'] }],
  ['web.service.consul', 'AAAA', nothing],
  ['web.service.consul', 'MX', nothing],
  ['_web._tcp.service.consul', 'SRV', { code: 0, answer: ['SRV 80 n1.node.dc1.consul'] }],
  ['v1.2.web.service.consul', 'A', { code: 0, answer: ['A 10.0.0.1'] }],
  ['alias.service.consul', 'A', { code: 0, answer: ['CNAME web.service.consul', 'A 10.0.0.1'] }],
  ['database.service.consul', 'A', { code: 0, answer: [...toDatabase, 'A 192.0.2.5'] }],
  ['database.service.consul', 'AAAA', { code: 0, answer: [...toDatabase, 'AAAA 2001:db8::5'] }],
  ['nowhere.service.consul', 'A', unknown],
];
const everything: typeof services = [
  ...services,
  ['n1.node.consul', 'A', { code: 0, answer: ['A 10.0.0.1'] }],
  ['n1.node.consul', 'AAAA', nothing],
  ['n8.dom.example.node.dc1.consul', 'A', { code: 0, answer: ['A 10.0.0.8'] }],
  ['near.web.query.consul', 'A', { code: 0, answer: ['A 10.0.0.1'] }],
  ['0a000001.addr.dc1.consul', 'A', { code: 0, answer: ['A 10.0.0.1'] }],
  ['nowhere.node.consul', 'A', unknown],
];
/**
 * The cases for the resolvers that validate responses. dnsmasq is not among them, because it forwards queries unchanged
 * and accepts any response.
 */
const checked: typeof services = [...everything, ['0a000001.addr.dc1.consul', 'AAAA', nothing]];
const reverse: typeof services = [['1.0.0.10.in-addr.arpa', 'PTR', { code: 0, answer: ['PTR n1.node.dc1.consul'] }]];

/** Starts a resolver and defines one test for each question. */
function testResolver(questions: typeof services, start: () => Program): void {
  let program: Program;
  beforeAll(async () => {
    program = start();
    await queryWhenReady(program, 'web.service.consul', 'A');
  });
  afterAll(async () => {
    await program?.close();
  });
  test.each(questions)('the resolver returns the expected response for %s %s', async (name, type, expected) => {
    expect(await queryWhenReady(program, name, type), program.log).toEqual(expected);
  });
}

function fileOf(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, text);
  return path;
}

/** Returns the manual's configuration for this resolver, with the test's DNS port. */
function documentedConfig(resolver: string): string {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/guides/dns.md'), 'utf8');
  const block = new RegExp(`^${resolver}, [^]*?^\`\`\`\\w+\n([^]*?)^\`\`\``, 'm').exec(page)?.[1];
  return block!.replaceAll('8600', String(ports.dns));
}
/** The cases that need no upstream DNS server, because the manual's configurations have none. */
const own = services.filter(([name]) => !name.startsWith('database'));

describeWith('BIND', { named: debianClient('named') }, ({ named }) => {
  const forwarding = (zones: string, validation = 'dnssec-validation no;'): Program => {
    const file = fileOf(
      'named.conf',
      `
options {
  directory "${directory}";
  pid-file none;
  session-keyfile "${directory}/session.key";
  listen-on port ${resolverPort} { ${host}; };
  listen-on-v6 { none; };
  ${validation}
  forward only;
  forwarders { ${host} port ${outside.port}; };
};
controls { };
${zones}
`,
    );
    return new Program(named, ['-g', '-c', file], directory);
  };
  const zone = (name: string): string =>
    `zone "${name}" { type forward; forward only; forwarders { ${host} port ${ports.dns}; }; };`;
  describe('forwarding the zone consul', () => testResolver(checked, () => forwarding(zone('consul'))));
  describe('forwarding only the zone service.consul', () =>
    testResolver(services, () => forwarding(zone('service.consul'))));
  describe('configured as in the manual, with DNSSEC validation', () =>
    testResolver(own, () =>
      forwarding(documentedConfig('BIND'), 'dnssec-validation auto; validate-except { "consul"; };'),
    ));
});

describeWith('unbound', { unbound: debianClient('unbound') }, ({ unbound }) => {
  describe.each(['no', 'yes'])('strict QNAME minimisation: %s', (strict) =>
    testResolver([...checked, ...reverse], () => {
      const file = fileOf(
        'unbound.conf',
        `
server:
  directory: "${directory}"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  do-daemonize: no
  interface: ${host}
  port: ${resolverPort}
  do-ip6: no
  do-not-query-localhost: no
  qname-minimisation-strict: ${strict}
  domain-insecure: "consul"
  local-zone: "10.in-addr.arpa." nodefault
  module-config: "iterator"
stub-zone:
  name: "consul"
  stub-addr: ${host}@${ports.dns}
stub-zone:
  name: "10.in-addr.arpa"
  stub-addr: ${host}@${ports.dns}
forward-zone:
  name: "."
  forward-addr: ${host}@${outside.port}
`,
      );
      return new Program(unbound, ['-d', '-c', file], directory);
    }),
  );
});

describeWith('unbound configured as in the manual', { unbound: debianClient('unbound') }, ({ unbound }) => {
  testResolver(own, () => {
    const base = `
server:
  directory: "${directory}"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  interface: ${host}
  port: ${resolverPort}
`;
    const file = fileOf('manual.conf', `${base}${documentedConfig('unbound')}`);
    return new Program(unbound, ['-d', '-c', file], directory);
  });
});

describeWith('dnsmasq', { dnsmasq: debianClient('dnsmasq') }, ({ dnsmasq }) => {
  const flags = `--keep-in-foreground --log-facility=- --conf-file=/dev/null --no-resolv --no-hosts --pid-file= --user=
    --bind-interfaces --listen-address=${host} --port=${resolverPort} --server=/consul/${host}#${ports.dns}
    --rev-server=10.0.0.0/8,${host}#${ports.dns}`;
  testResolver([...everything, ...reverse], () => new Program(dnsmasq, flags.split(/\s+/), directory));
});

const isRoot = process.getuid?.() === 0;
if (!isRoot) console.log('systemd-resolved: skipped, a mount namespace of its own needs root');

describe.skipIf(!isRoot)('in a private mount namespace', () => {
  describeWith('systemd-resolved', { resolved: debianClient('systemd-resolved') }, ({ resolved }) => {
    testResolver([...checked, ...reverse], () => {
      const settings = fileOf(
        'resolved.conf',
        `
[Resolve]
DNS=${host}:${ports.dns}
FallbackDNS=
Domains=~consul ~10.in-addr.arpa
LLMNR=no
MulticastDNS=no
DNSSEC=no
DNSStubListener=no
DNSStubListenerExtra=${host}:${resolverPort}
`,
      );
      // Run systemd-resolved with private mounts, because it reads its configuration from a fixed path, needs its own
      // user, and would otherwise connect to the host's D-Bus.
      const start = `
        { grep -v ^systemd-resolve: /etc/passwd; echo systemd-resolve:x:0:0::/:/bin/false; } >"$0/passwd"
        mount --bind "$0/passwd" /etc/passwd
        mkdir -p /etc/systemd
        mount -t tmpfs none /etc/systemd
        cp "$1" /etc/systemd/resolved.conf
        mount -t tmpfs none /run
        mkdir -p /run/systemd/resolve
        exec "$2"`;
      const unshare: Client = { path: 'unshare', env: resolved.env };
      return new Program(unshare, ['--mount', 'sh', '-ec', start, directory, settings, resolved.path], directory);
    });
  });
});
