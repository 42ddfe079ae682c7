// Tests `portolan compare` with a real engine and Consul 1.8.7, which has no container support. If another registrator
// has registered the same services that Portolan would, the command must find no differences. It must report each
// injected difference with the Portolan setting that would keep the registered value.
import { execFile } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { bundle, hostName } from './support/registrator-fixture.ts';
import { consulPath, RegistratorProcess } from './support/registrator-process.ts';

const consul = engineSkipReason({ own: true }) === undefined ? consulPath() : undefined;
const httpPort = 21_595;

interface CompareOutput {
  readonly exit: number;
  readonly wanted: number;
  readonly same: number;
  readonly differences: readonly {
    readonly what: string;
    readonly registered: string;
    readonly portolan: string;
    readonly set: readonly { readonly name: string; readonly value?: string }[];
    readonly services: readonly { readonly id: string }[];
  }[];
  readonly others: readonly { readonly id: string }[];
}

interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: Readonly<Record<string, string>>;
}

describe.skipIf(consul === undefined)('with Consul 1.8.7', () => {
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    agent = new AgentProcess({
      ports: { http: httpPort, dns: httpPort + 100 },
      address: engine.hostAddress,
      netns: engine.netns,
      program: consul!,
    });
    await agent.start();
    await engine.run('--name=plain', '--publish=8501:80', 'acme/one');
    await engine.run('--name=tagged', '--publish=8502:80', '--label=SERVICE_TAGS=a,b', 'acme/one');
    await engine.run(
      '--name=two',
      '--publish=8503:80',
      '--publish=8504:443',
      '--env=SERVICE_REGION=eu',
      '--label=SERVICE_PUBLISH_ENV=SERVICE_REGION',
      'acme/two',
    );
    await engine.run('--name=checked', '--publish=8505:80', '--env=SERVICE_CHECK_HTTP=/health', 'acme/health');
    await engine.run('--name=closed', 'acme/one');
    await agent.request('PUT', '/v1/agent/service/register', { ID: 'by-hand', Name: 'postgres', Port: 5432 });
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  const env = (): Record<string, string> => ({ DOCKER_HOST: engine.host });
  const flags = (): string[] => [`-hostname=${hostName}`, `-advertise=${engine.hostAddress}`];

  function compare(...more: readonly string[]): Promise<CompareOutput> {
    const args = ['compare', ...flags(), `-http-addr=${agent.address}:${httpPort}`, '-format=json', ...more];
    return new Promise((resolve, reject) => {
      execFile(process.execPath, [bundle, ...args], { env: { ...process.env, ...env() } }, (error, stdout, stderr) => {
        if (stdout === '') reject(new Error(stderr, { cause: error }));
        else resolve({ ...(JSON.parse(stdout) as Omit<CompareOutput, 'exit'>), exit: Number(error?.code ?? 0) });
      });
    });
  }

  const listServices = async (): Promise<Readonly<Record<string, AgentService>>> =>
    (await agent.get('/v1/agent/services')).json as Record<string, AgentService>;

  /** Registers a service without ownership metadata, as gliderlabs/registrator does. */
  async function registerForeign(container: string, changed: Partial<AgentService>): Promise<void> {
    const { ID, Service, Address, Port, Tags, Meta } = {
      ...(await listServices())[`${hostName}:${container}:80`]!,
      ...changed,
    };
    const { status } = await agent.request('PUT', '/v1/agent/service/register', {
      ID,
      Name: Service,
      Address,
      Port,
      Tags,
      Meta: Object.fromEntries(Object.entries(Meta).filter(([key]) => !/^(external-source|portolan-.*)$/.test(key))),
    });
    expect(status).toBe(200);
  }

  test('compare finds no differences from an equivalent registrator and writes nothing', async () => {
    const uri = `consul://${agent.address}:${httpPort}`;
    const registrator = new RegistratorProcess([...flags(), uri], env());
    try {
      await waitUntil(
        'five container services and the manual one',
        async () => Object.keys(await listServices()).length === 6,
      );
      const before = await listServices();
      const output = await compare();
      expect(output).toMatchObject({ exit: 0, wanted: 5, same: 5, differences: [], others: [{ id: 'by-hand' }] });
      expect(await listServices()).toEqual(before);
    } finally {
      await registrator.end('SIGTERM');
    }
  });

  test('compare reports each difference in name, tags or address, and each stale service, with the setting that resolves it', async () => {
    await registerForeign('plain', { Service: 'shop' });
    await registerForeign('tagged', { Tags: ['a'] });
    await registerForeign('two', { Address: '192.0.2.7' });
    await registerForeign('plain', { ID: `${hostName}:gone:80` });
    const { exit, differences } = await compare();
    expect(exit).toBe(1);
    const seen = differences.map(({ what, registered, portolan, set: [setting], services }) => [
      services.map(({ id }) => id.slice(hostName.length + 1)).join(),
      `${what}: ${registered || 'none'} -> ${portolan || 'none'}`,
      `${setting?.name}=${setting?.value}`,
    ]);
    const here = engine.hostAddress;
    expect(seen.sort(([a], [b]) => (a! < b! ? -1 : 1))).toEqual([
      ['gone:80', `service: shop at ${here}:8501 -> none`, '-cleanup=true'],
      ['plain:80', 'name: shop -> one', 'SERVICE_NAME=shop'],
      ['tagged:80', 'tag: none -> b', 'SERVICE_TAGS=a'],
      ['two:80', `address: 192.0.2.7 -> ${here}`, '-ip=192.0.2.7'],
    ]);
  });
});
