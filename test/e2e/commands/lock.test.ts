// Tests that neither the child of `lock` nor its descendants run without the lock.
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { type CommandProcess, isRunning, portolan, shell } from './command-process.ts';

let server: TestAgent;
const agents: TestAgent[] = [];
const commands: CommandProcess[] = [];
const workers: number[] = [];

beforeAll(async () => {
  server = await TestAgent.start();
  agents.push(server);
  await waitForNode(server);
});
afterAll(async () => {
  for (const command of commands) command.signal('SIGKILL', 'group');
  for (const pid of workers.filter(isRunning)) process.kill(pid, 'SIGKILL');
  await Promise.all(agents.map((agent) => agent.close()));
});

/** Waits until sessions can be created on the agent's node. */
async function waitForNode(agent: TestAgent): Promise<void> {
  await waitUntil('the node', async () => (await agent.put('/v1/session/create')).status === 200);
}

function lock(agent: TestAgent, ...args: readonly string[]): CommandProcess {
  commands.push(portolan(agent, 'lock', '-lock-delay=20s', ...args));
  return commands.at(-1)!;
}

/** Returns the shell command for a grandchild process that prints its process ID. */
const worker = (setup = ':'): string => `sh -c '${setup}; echo pid $$; exec sleep 200'; echo done`;
const stubbornWorker = worker('trap "" TERM HUP INT QUIT');
/** Returns the shell command for a child that reports whether process `pid` is still running. */
const probe = (pid: number): string => `grep -qs ") [^Z] " /proc/${pid}/stat && echo overlap || echo alone`;

async function workerOf(command: CommandProcess): Promise<number> {
  workers.push(Number((await command.output(/pid (\d+)/))[1]));
  return workers.at(-1)!;
}

const exitOf = (pid: number, timeoutMs?: number): Promise<boolean> =>
  waitUntil(`the exit of process ${pid}`, () => !isRunning(pid), timeoutMs);

async function sessionOf(key: string): Promise<string | undefined> {
  return ((await server.get(`/v1/kv/${key}`)).json as { Session?: string }[] | undefined)?.[0]?.Session;
}

// The tests run concurrently. The slow ones come first because they mostly wait, so the others can run in the meantime.
describe.concurrent('lock', { timeout: 180_000 }, () => {
  test('the holder and a contender survive an election of 20 s with the default settings', async ({
    expect,
    onTestFinished,
  }) => {
    // The proxy responds like an agent during an election: it holds some queries and reports no leader for the others.
    let isElection = false;
    let queries = 0;
    const proxy = createServer((incoming, response) => {
      if (isElection && incoming.url!.startsWith('/v1/kv/')) {
        if (incoming.url!.includes('consistent') && ++queries % 5 === 0) return;
        return void response.writeHead(500).end('No cluster leader');
      }
      const { method, url: path, headers } = incoming;
      const outgoing = request({ host: '127.0.0.1', port: server.ports.http, method, path, headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
      );
      incoming.pipe(outgoing.on('error', () => response.destroy()));
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => proxy.close().closeAllConnections());
    const address = `-http-addr=127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const holder = portolan(server, 'lock', address, 'election', worker());
    commands.push(holder);
    const pid = await workerOf(holder);
    const contender = portolan(server, 'lock', address, '-name=standby', 'election', 'echo next');
    commands.push(contender);
    await waitUntil('the contender', async () => (await server.get('/v1/session/list')).text.includes('standby'));
    isElection = true;
    await setTimeout(20_000);
    isElection = false;
    expect([holder.hasExited, isRunning(pid), contender.hasExited]).toEqual([false, true, false]);
    holder.signal('SIGTERM');
    expect((await contender.result()).stdout).toBe('next\n');
  });

  test.for(['14s', '61s'])('-lock-delay=%s is rejected', async (delay, { expect }) => {
    const { stderr } = await portolan(server, 'lock', `-lock-delay=${delay}`, 'delay', 'true').result();
    expect(stderr).toContain('-lock-delay must be between 15s and 60s');
  });

  test("if the lock holder's agent freezes, the holder's child process ends before the next holder starts", async ({
    expect,
  }) => {
    const config = { retry_join: [`127.0.0.1:${server.ports.serf_lan}`] };
    const client = await TestAgent.start({ mode: 'client', config });
    agents.push(client);
    await waitForNode(client);
    const first = lock(client, 'frozen', stubbornWorker);
    const pid = await workerOf(first);
    process.kill(client.pid!, 'SIGSTOP');
    expect((await lock(server, 'frozen', probe(pid)).result()).stdout).toBe('alone\n');
    process.kill(client.pid!, 'SIGCONT');
    const { code, stderr } = await first.result();
    expect(stderr).toContain('Lock lost: the agent has not confirmed the lock for 14s');
    expect(code).toBe(1);
  });

  test("after a holder's session is destroyed, its semaphore slot is not reused until its child has ended", async ({
    expect,
  }) => {
    const first = lock(server, '-n=2', '-name=victim', 'slots', stubbornWorker);
    const pid = await workerOf(first);
    const second = lock(server, '-n=2', 'slots', worker());
    await workerOf(second);
    const sessions = (await server.get('/v1/session/list')).json as { ID: string; Name: string }[];
    await server.put(`/v1/session/destroy/${sessions.find(({ Name }) => Name === 'victim')!.ID}`);
    expect((await lock(server, '-n=2', 'slots', probe(pid)).result()).stdout).toBe('alone\n');
    expect(await first.closed).toBe(1);
    expect(second.hasExited).toBe(false);
  });

  test('if the lock command is suspended, its child ends before the next holder starts', async ({ expect }) => {
    const first = lock(server, 'suspended', stubbornWorker);
    const pid = await workerOf(first);
    const session = await sessionOf('suspended/.lock');
    first.signal('SIGSTOP');
    await server.put(`/v1/session/destroy/${session}`);
    expect((await lock(server, 'suspended', probe(pid)).result()).stdout).toBe('alone\n');
    first.signal('SIGCONT');
    expect(await first.closed).toBe(1);
  });

  test('the lock is held until SIGKILL has ended a grandchild that ignores SIGTERM', async ({ expect }) => {
    const first = lock(server, 'stubborn', stubbornWorker);
    const pid = await workerOf(first);
    first.signal('SIGTERM');
    expect((await lock(server, 'stubborn', probe(pid)).result()).stdout).toBe('alone\n');
  });

  test.for([
    ['SIGHUP', 'group'],
    ['SIGQUIT', 'group'],
    ['SIGHUP', 'process'],
    ['SIGUSR2', 'process'],
  ] as const)(
    'sending %s to the %s of the lock command ends the child and releases the lock',
    async ([signal, target], { expect }) => {
      const prefix = `${signal}-${target}`;
      const command = lock(server, prefix, worker('trap "" HUP QUIT'));
      const pid = await workerOf(command);
      command.signal(signal, target);
      await waitUntil('the exit', () => command.hasExited);
      expect(isRunning(pid)).toBe(false);
      expect(await sessionOf(`${prefix}/.lock`)).toBeUndefined();
    },
  );

  test.for(['group', 'process'] as const)(
    'sending SIGKILL to the %s of the lock command also ends the child',
    async (target, { expect }) => {
      const command = lock(server, `kill-${target}`, stubbornWorker);
      const pid = await workerOf(command);
      command.signal('SIGKILL', target);
      expect(await exitOf(pid, 15_000)).toBe(true);
    },
  );

  test("the lock is released only after the child's background processes exit, except for those detached with setsid", async ({
    expect,
  }) => {
    const daemon = `setsid sh -c 'echo pid $$; exec sleep 200 >/dev/null 2>&1'`;
    const command = lock(server, 'background', `${daemon} & sleep 200 & echo background $!`);
    const daemonPid = await workerOf(command);
    const pid = Number((await command.output(/background (\d+)/))[1]);
    workers.push(pid);
    await waitUntil('the notice', () => command.stderr.includes('Holding the lock until') || command.hasExited);
    expect(await sessionOf('background/.lock')).toBeDefined();
    process.kill(pid);
    expect(await command.closed).toBe(0);
    expect(isRunning(daemonPid)).toBe(true);
  });

  test('the child can use the terminal', async ({ expect }) => {
    const command = shell(server, `script -qec "$PORTOLAN lock terminal 'echo prompt >/dev/tty'" /dev/null`);
    expect((await command.result()).stdout.trim()).toBe('prompt');
  });

  test('a failed write to standard output does not leave the lock held', async ({ expect }) => {
    const { code } = await shell(server, `$PORTOLAN lock -verbose full 'sleep 5' >/dev/full`).result();
    expect(code).toBe(1);
    expect(await sessionOf('full/.lock')).toBeUndefined();
  });

  test.for(['-timeout=1ms free', '-timeout=1ms -n=2 free-slot', 'jobs//a', './jobs', '-n=2 /slots//b/'])(
    'lock %s acquires a free lock',
    async (words, { expect }) => {
      const result = await lock(server, ...words.split(' '), 'echo held').result();
      expect(result).toEqual({ code: 0, stdout: 'held\n', stderr: '' });
    },
  );
});
