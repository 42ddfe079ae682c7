// Tests `npm start` on a machine without Docker, and follows the guide to services without containers.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { freePorts } from '../helpers/free-ports.mjs';
import { commandBlocks } from '../helpers/manual-blocks.mjs';
import { waitUntil } from '../helpers/wait.ts';

const repository = resolve(import.meta.dirname, '../..');
const noEngine = { DOCKER_HOST: 'unix:///nonexistent/docker.sock' };

interface Place {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

async function runShell(script: string, place: Place): Promise<string> {
  return (await promisify(execFile)('/bin/sh', ['-ec', script], place)).stdout.trim();
}

/** Starts a command in its own process group, as a terminal does. */
function startInTerminal(script: string, place: Place): { readonly child: ChildProcess; output(): string } {
  const child = spawn('/bin/sh', ['-c', script], { ...place, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  const closed = once(child, 'close');
  onTestFinished(async () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL');
    await closed;
  });
  return { child, output: () => output };
}

function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-without-containers-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function choosePorts(): Promise<{ readonly http: number; readonly dns: number; readonly flags: string }> {
  const [http, dns, server, lan, wan] = await freePorts(5);
  const flags = `-http-port=${http} -dns-port=${dns} -server-port=${server} -serf-lan-port=${lan} -serf-wan-port=${wan}`;
  return { http: http!, dns: dns!, flags };
}

const exampleUrlIn = (output: string): string => /fail and recover: (\S+)/.exec(output)![1]!;

/** Submits the form of the example's page. */
async function pressButton(pageUrl: string): Promise<void> {
  const page = await (await fetch(pageUrl)).text();
  await fetch(new URL(/action="([^"]+)"/.exec(page)![1]!, pageUrl), { method: 'POST' });
}

test('npm start prints a lookup of the example, which leaves DNS while its check fails', async () => {
  const { http, flags } = await choosePorts();
  const directory = createDirectory();
  const pidFile = join(directory, 'agent.pid');
  const terminal = startInTerminal(`exec npm start -- ${flags} -domain=test -client=0.0.0.0 -pid-file=${pidFile}`, {
    cwd: repository,
    env: { ...process.env, ...noEngine },
  });
  await waitUntil(
    () => `the lookup in:\n${terminal.output()}`,
    () => terminal.output().includes('node -e'),
  );
  const [page, , lookup] = terminal.output().trimEnd().split('\n').slice(-3);
  expect(page).toBe(`    View services: http://127.0.0.1:${http}/ui/`);

  // The PATH has only Node.js.
  symlinkSync(process.execPath, join(directory, 'node'));
  const lookUp = (): Promise<string> => runShell(lookup!, { cwd: repository, env: { PATH: directory } });
  const found = "[ '127.0.0.1' ]";
  expect(await lookUp()).toBe(found);
  const exampleUrl = exampleUrlIn(terminal.output());
  await pressButton(exampleUrl);
  await waitUntil('the failure', async () => (await lookUp()) === 'ENOTFOUND');
  await pressButton(exampleUrl);
  await waitUntil('the recovery', async () => (await lookUp()) === found);

  const pid = Number(readFileSync(pidFile, 'utf8'));
  process.kill(pid, 'SIGHUP');
  await waitUntil('the reload', () => terminal.output().includes('Configuration reloaded'));
  expect((await fetch(`http://127.0.0.1:${http}/v1/agent/health/service/name/example-web`)).status).toBe(200);
  // A server does not leave the cluster on SIGINT, and therefore exits with 1.
  process.kill(pid, 'SIGINT');
  expect(await once(terminal.child, 'close')).toEqual([1, null]);
  await expect(fetch(exampleUrl)).rejects.toThrow('fetch failed');
});

describe('the example service', () => {
  const exampleFlag = `-example-service=${join(repository, 'deploy/example-web.hcl')}`;

  async function startAgent(args: readonly string[], config: object = {}): Promise<TestAgent> {
    const agent = await TestAgent.start({ mode: 'dev', args, config, env: noEngine });
    onTestFinished(() => agent.close());
    await waitUntil('the usage hint', () => agent.log.includes('View services'));
    return agent;
  }

  test('two agents each check their own example', async () => {
    const agents = await Promise.all([startAgent([exampleFlag]), startAgent([exampleFlag])]);
    // An agent whose attempt to reach Docker is slow prints the usage hint first, and the example's lines later.
    await waitUntil('the examples', () => agents.every(({ log }) => log.includes('fail and recover')));
    const urls = agents.map(({ log }) => exampleUrlIn(log));
    expect(urls[0]).not.toBe(urls[1]);
    for (const [index, agent] of agents.entries()) {
      expect((await agent.get('/v1/health/service/example-web?passing')).json).toMatchObject([
        { Service: { Port: Number(new URL(urls[index]!).port) } },
      ]);
      expect((await agent.get('/v1/agent/checks')).text).toContain(`${urls[index]}health`);
    }
  });

  test('an agent without the flag, with the same service ID, a join address or ACLs that deny registers no example', async () => {
    const acl = { enabled: true, default_policy: 'deny', tokens: { master: 'secret' } };
    const agents = await Promise.all([
      startAgent([]),
      startAgent([exampleFlag], { service: { name: 'example-web', port: 1 } }),
      startAgent([exampleFlag], { acl }),
      startAgent([exampleFlag, '-retry-join=127.0.0.1:1']),
    ]);
    const responses = await Promise.all(agents.map((agent) => agent.get('/v1/agent/services', 'secret')));
    expect(responses.map(({ json }) => json)).toEqual([
      {},
      { 'example-web': expect.objectContaining({ Port: 1 }) },
      {},
      {},
    ]);
  });
});

test("the guide's commands register, change and resolve a service without a container", async () => {
  const { http, dns, flags } = await choosePorts();
  const [webPort] = await freePorts(1);
  const ports: Readonly<Record<string, number | undefined>> = { 8080: webPort, 8500: http, 8600: dns };
  const guide = readFileSync(join(repository, 'docs/guides/without-containers.md'), 'utf8').replaceAll(
    /\b(?:8080|8500|8600)\b/g,
    (port) => String(ports[port]),
  );
  const [serve, start, lookUp, reload, register, deregister, ...others] = commandBlocks(guide)
    // test/manual/run.mjs runs the page's other blocks.
    .filter(({ mark }) => mark === 'run by')
    .map(({ code }) => code.trim());
  expect(others).toEqual([]);

  const directory = createDirectory();
  writeFileSync(join(directory, 'portolan'), `#!/bin/sh\nexec node ${bundle} "$@"\n`, { mode: 0o755 });
  const env = { ...noEngine, PATH: `${directory}:${process.env['PATH']}`, PORTOLAN_HTTP_ADDR: `127.0.0.1:${http}` };
  const place = { cwd: directory, env };
  const definition = /```hcl\n([^]*?)```/.exec(guide)![1]!;
  mkdirSync(join(directory, 'config'));
  writeFileSync(join(directory, 'config/web.hcl'), definition);
  startInTerminal(serve!, place);
  const agent = startInTerminal(`${start} ${flags}`, place);
  await waitUntil('the agent', () => agent.output().includes('agent running'));

  const results = await runShell(lookUp!, place);
  expect(results).toMatch(/^127\.0\.0\.1$/m);
  expect(results).toContain(`1 1 ${webPort} `);
  expect(results).toContain('"Service": "web"');

  const tags = /Add the line `([^`]+)`/.exec(guide)![1]!;
  writeFileSync(join(directory, 'config/web.hcl'), definition.replace(/port = \d+/, `$&\n${tags}`));
  const [sendSignal, lookUpTag] = reload!.split('\n');
  expect(await runShell(lookUpTag!, place)).toBe('');
  await runShell(sendSignal!, place);
  await waitUntil('the tag', async () => (await runShell(lookUpTag!, place)) === '127.0.0.1');

  expect(await runShell(register!, place)).toMatch(/^127\.0\.0\.1$/m);
  await runShell(deregister!, place);
  expect(await runShell(register!.split('\n').at(-1)!, place)).toBe('');
});
