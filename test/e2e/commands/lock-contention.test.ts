// Five `lock` commands compete through five agents while signals, frozen agents and leader changes occur at random.
// Each child takes a kernel file lock, so two children that run at once are always detected.
//
// A hand-over is the move of the lock to the next command. PORTOLAN_HANDOVERS sets their number and PORTOLAN_SEED the
// seed. Every 100th hand-over includes one of the five faults that can end a session, and takes up to 50 s.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { countFrom, runSeed as seed, sizeOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { type CommandProcess, portolan } from './command-process.ts';

const handovers = countFrom('PORTOLAN_HANDOVERS', sizeOf({ quick: 24, soak: 500 }));
/** One in this many lock hand-overs uses a slow fault, which can end a session. */
const slowFaultPeriod = 100;
/** The longest hand-over, in ms. It covers the expiry of a session and its lock delay after a leader change. */
const handoverTimeoutMs = 150_000;

/**
 * The script of the child process. It runs until it reads a line, exits slowly after SIGTERM, and keeps running if
 * `lock` dies.
 */
const workerScript = `
trap '' HUP INT QUIT USR2
trap 'sleep 0.1; exit' TERM
echo started
read -r line || sleep 100
`;

interface Contender {
  readonly agent: TestAgent;
  command?: CommandProcess;
}

const random = new SeededRandom(seed);
const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!;
const servers: TestAgent[] = [];
const contenders: Contender[] = [];
const commands: CommandProcess[] = [];
const formerHolders = new Set<CommandProcess>();
let childCommand: string;

beforeAll(async () => {
  for (let i = 0; i < 5; i++) {
    const agent = await TestAgent.create({ mode: i < 3 ? 'server' : 'client' });
    if (i < 3) servers.push(agent);
    contenders.push({ agent });
  }
  const joining = { retry_join: servers.map(({ ports }) => `127.0.0.1:${ports.serf_lan}`), retry_interval: '1s' };
  for (const { agent } of contenders) {
    agent.configure({ ...joining, ...(servers.includes(agent) && { bootstrap: false, bootstrap_expect: 3 }) });
  }
  await Promise.all(contenders.map(({ agent }) => agent.start()));
  const [script, file] = ['worker.sh', 'exclusive'].map((name) => join(servers[0]!.directory, name));
  writeFileSync(script!, workerScript);
  childCommand = `flock -n -E 99 ${file} sh ${script}; [ $? != 99 ] || echo overlap`;
});
afterAll(async () => {
  for (const command of commands) command.signal('SIGKILL', 'group');
  await Promise.all(contenders.map(({ agent }) => agent.close()));
});

/** Restarts the contenders that have exited, and returns the one whose child has started since the last hand-over. */
function findHolder(): Required<Contender> | undefined {
  expect(commands.filter(({ stdout }) => stdout.includes('overlap'))).toHaveLength(0);
  for (const contender of contenders.filter(({ command }) => command?.hasExited ?? true)) {
    contender.command = portolan(contender.agent, 'lock', '-lock-delay=20s', '-pass-stdin', 'job', childCommand);
    commands.push(contender.command);
  }
  return (contenders as Required<Contender>[]).find(
    ({ command }) => command.stdout.includes('started') && !formerHolders.has(command),
  );
}

const nextHolder = (): Promise<Required<Contender>> => waitUntil('the next holder', findHolder, handoverTimeoutMs);

function leader(): Promise<TestAgent> {
  return waitUntil('a leader', async () => {
    const address = (await pick(servers).get('/v1/status/leader')).json;
    return servers.find(({ ports }) => address === `127.0.0.1:${ports.server}`);
  });
}

async function whileFrozen(agent: TestAgent, wait: () => Promise<unknown>): Promise<void> {
  process.kill(agent.pid!, 'SIGSTOP');
  try {
    await wait();
  } finally {
    process.kill(agent.pid!, 'SIGCONT');
  }
}

const finish = ({ command }: Required<Contender>): void => void command.child.stdin.write('\n');
const signals = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR2'] as const;

/** A test step that causes one hand-over. Some steps inject a fault and then let the holder finish normally. */
type Step = (holder: Required<Contender>) => void | Promise<void>;

const fastSteps = {
  finish,
  'signal to the holder': ({ command }) => command.signal(pick(signals)),
  'signal to the group': ({ command }) => command.signal(pick(signals), 'group'),
  'signal to a waiter'(holder) {
    pick(contenders.filter(({ agent }) => agent !== holder.agent)).command?.signal(pick(signals));
    finish(holder);
  },
  'short freeze': (holder) =>
    whileFrozen(holder.agent, () => {
      finish(holder);
      return sleep(random.next() * 500);
    }),
  async 'leader transfer'(holder) {
    const before = await leader();
    await waitUntil('another leader', async () => {
      await before.request('POST', '/v1/operator/raft/transfer-leader');
      return (await leader()) !== before;
    });
    finish(holder);
  },
} satisfies Record<string, Step>;

const slowSteps = {
  'long freeze': ({ agent }) => whileFrozen(agent, nextHolder),
  async 'leader crash'(holder) {
    const crashed = await leader();
    finish(holder);
    await crashed.restart();
  },
  'SIGKILL to the holder': ({ command }) => command.signal('SIGKILL'),
  async 'frozen leader'(holder) {
    await whileFrozen(await leader(), () => sleep(8000));
    finish(holder);
  },
  async 'suspended holder'({ command }) {
    command.signal('SIGSTOP');
    await nextHolder();
    command.signal('SIGCONT');
  },
} satisfies Record<string, Step>;

test(`no two children run at once in ${handovers} hand-overs (seed ${seed})`, { timeout: 3_600_000 }, async () => {
  const slow = Object.values<Step>(slowSteps);
  const fast = Object.values<Step>(fastSteps);
  for (let count = 1; count <= handovers; count++) {
    const holder = { ...(await nextHolder()) };
    formerHolders.add(holder.command);
    // The first hand-overs run each fast step once, and later ones pick a step at random.
    const step = fast[count - 1] ?? pick(fast);
    await (count % slowFaultPeriod === 0 ? slow[(count / slowFaultPeriod - 1) % slow.length]! : step)(holder);
  }
  await nextHolder();
  expect(commands.filter(({ stdout }) => stdout.includes('started')).length).toBeGreaterThan(handovers);
});
