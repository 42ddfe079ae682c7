/**
 * `npm run bench -- restarts [--baseline=BUNDLE]`: counts the requests that fail behind Traefik while containers
 * restart. Two agents watch the same Docker daemon, each for its own Traefik, so both see the same restarts. The second
 * agent is the control: another build, or else this build with `drain_on_stop = false`.
 */
import { execFile } from 'node:child_process';
import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { otherClient } from '../../helpers/programs/clients.ts';
import {
  checkThresholds,
  count,
  describeMachine,
  printSection,
  progress,
  type Row,
  writeReport,
} from '../support/report.ts';
import { portolan, RunningSubject } from '../support/subject.ts';
import { startTraefik } from '../deployments/proxies.ts';
import { Traffic } from '../deployments/traffic.ts';

const { values: options } = parseArgs({ options: { baseline: { type: 'string' } } });

const rounds = 10;
/** The default interval of a check, in ms. The rounds act at evenly spread points of it, so that none is favoured. */
const checkIntervalMs = 10_000;
const requestsPerSecond = 20;
/** The time between the stop signal and SIGKILL, in seconds. */
const stopTimeoutSeconds = 5;
/** The time limit for a container to receive requests from both proxies, in ms. */
const readyLimitMs = 120_000;
/** The pause after each round, in ms. It exceeds the 2 s for which Traefik delays consecutive changes. */
const settleMs = 3_000;
/** The two proxies apply changes at different moments, so their outages can differ by this much per round, in seconds. */
const noiseSeconds = 1;
/** The HTTP ports of the measured agent and of the control. */
const agentPorts = [8500, 8510] as const;
const traefikPortOffset = 1_000;

/** Each container has a fixed host port, so that a restart changes only whether it responds. */
let nextHostPort = 10_000;

const applications = {
  /** A program without a signal handler ignores SIGTERM as PID 1. */
  servesUntilKilled: 'echo "$0" >/www/index.html; exec httpd -f -p 80 -h /www',
  exitsAtOnce: 'echo "$0" >/www/index.html; trap "exit 0" TERM; httpd -f -p 80 -h /www & wait',
} as const;

interface Scenario {
  readonly title: string;
  readonly replicas: number;
  readonly application: string;
  /** Whether no request may fail. Otherwise, the failures may not exceed those of the control. */
  readonly isLossless: boolean;
  readonly act: (names: string[], startNew: () => Promise<string>) => Promise<unknown>;
}

const traefik = otherClient('traefik');
const reason = engineSkipReason({ own: true });
if (traefik === undefined || reason !== undefined) {
  process.stderr.write(`bench: cannot run restarts: ${reason ?? 'run test/interop/support/install.sh'}\n`);
  process.exit(1);
}

function scenariosOf(engine: TestEngine): readonly Scenario[] {
  const { servesUntilKilled, exitsAtOnce } = applications;
  const restartFirst = (names: readonly string[]): Promise<string> => engine.docker('restart', names[0]!);
  const onBothAgents = (name: string, ...args: readonly string[]): Promise<unknown> =>
    Promise.all(
      agentPorts.map((port) =>
        promisify(execFile)(process.execPath, [bundle, name, `-http-addr=${engine.hostAddress}:${port}`, ...args]),
      ),
    );
  const restartAll = (names: readonly string[]): Promise<unknown> =>
    Promise.all(names.map((name) => engine.docker('restart', name)));
  const replace: Scenario['act'] = async (names, startNew) => {
    const [old, added] = [names.shift()!, await startNew()];
    names.push(added);
    await onBothAgents('wait', `-container=${added}`);
    await onBothAgents('drain', '-min-healthy=3', old);
    await engine.docker('stop', old);
  };
  return [
    {
      title: 'Restart of the only instance',
      replicas: 1,
      application: servesUntilKilled,
      isLossless: false,
      act: restartFirst,
    },
    {
      title: 'The same, exiting at the signal',
      replicas: 1,
      application: exitsAtOnce,
      isLossless: false,
      act: restartFirst,
    },
    {
      title: 'Restart of three replicas together',
      replicas: 3,
      application: servesUntilKilled,
      isLossless: false,
      act: restartAll,
    },
    {
      title: 'Restart of one of three replicas',
      replicas: 3,
      application: servesUntilKilled,
      isLossless: true,
      act: restartFirst,
    },
    {
      title: 'Drained rollout of three replicas, exiting at the signal',
      replicas: 3,
      application: exitsAtOnce,
      isLossless: true,
      act: replace,
    },
  ];
}

async function measure(engine: TestEngine, service: string, scenario: Scenario): Promise<Row> {
  const labels = [
    `SERVICE_NAME=${service}`,
    'SERVICE_CHECK_HTTP=/health',
    `SERVICE_TAGS=traefik.enable=true,traefik.http.routers.${service}.rule=Host(\`${service}\`)`,
  ].flatMap((label) => ['--label', label]);
  let started = 0;
  const startNew = async (): Promise<string> => {
    const name = `${service}-${started++}`;
    const command = ['acme/one', 'sh', '-c', scenario.application, name];
    await engine.run(
      '--name',
      name,
      '-p',
      `${nextHostPort++}:80`,
      `--stop-timeout=${stopTimeoutSeconds}`,
      ...labels,
      ...command,
    );
    return name;
  };
  const traffic = agentPorts.map(
    (port) =>
      new Traffic(
        { name: 'Traefik', host: engine.hostAddress, port: port + traefikPortOffset },
        [service],
        requestsPerSecond,
      ),
  );
  const settle = async (names: readonly string[]): Promise<void> => {
    const sinceMs = performance.now();
    const missing = ({ responders }: Traffic): readonly string[] =>
      names.filter((name) => (responders.get(name) ?? 0) <= sinceMs);
    await waitUntil(
      () => `responses through this build and the control; missing: ${JSON.stringify(traffic.map(missing))}`,
      () => traffic.flatMap(missing).length === 0,
      readyLimitMs,
    );
    await pause(settleMs);
  };
  const takeFailures = async (): Promise<number[]> =>
    (await Promise.all(traffic.map((each) => each.takeTally()))).map(({ failures }) => sum([...failures.values()]));
  const results: number[][] = [];
  try {
    // Each round has new containers, because a baseline may take five starts of a container for a restart loop.
    for (let round = 0; round < rounds; round++) {
      await engine.api.removeContainers();
      const names = await Promise.all(Array.from({ length: scenario.replicas }, startNew));
      await settle(names);
      await pause((checkIntervalMs * round) / rounds);
      await takeFailures();
      await scenario.act(names, startNew);
      await settle(names);
      results.push(await takeFailures());
    }
  } finally {
    await Promise.all(traffic.map((each) => each.stop()));
    await engine.api.removeContainers();
  }
  const [measured = [], control = []] = agentPorts.map((_, index) => results.map((each) => each[index]!));
  const allowed = scenario.isLossless ? 0 : sum(control) + rounds * noiseSeconds * requestsPerSecond;
  const cells = [scenario.title, ...[measured, control].map((each) => `${count(sum(each))} (${each.join(', ')})`)];
  progress(cells.join('  '));
  return { cells, withinThreshold: sum(measured) <= allowed };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

const loadAtStart = loadavg()[0]!;
const cleanUps: (() => Promise<void>)[] = [];
const defer = (cleanUp: () => Promise<void>): void => void cleanUps.unshift(cleanUp);
try {
  const engine = await startEngine({ own: true });
  defer(() => engine.close());
  for (const port of agentPorts) {
    const isControl = port === agentPorts[1];
    const baseline = isControl ? options.baseline : undefined;
    const drain = isControl && baseline === undefined ? 'drain_on_stop = false' : '';
    const agent = new RunningSubject(portolan(resolve(baseline ?? bundle)), {
      address: engine.hostAddress,
      netns: engine.netns,
      port,
      env: { DOCKER_HOST: engine.host },
      args: [`-hcl=registrator { ip = "${engine.hostAddress}" ${drain} }`],
    });
    defer(() => agent.stop());
    await agent.started();
    startTraefik(engine.netns, traefik, port + traefikPortOffset, port, defer);
  }
  const rows: Row[] = [];
  for (const [index, scenario] of scenariosOf(engine).entries())
    rows.push(await measure(engine, `app${index}`, scenario));
  const section = {
    title: 'Failed requests while containers restart',
    method: [
      `Two agents watch one Docker ${await engine.docker('version', '-f', '{{.Server.Version}}')} daemon, and each is the Consul Catalog provider of its own Traefik, with \`watch\`.`,
      `The control is ${options.baseline === undefined ? 'this build with `drain_on_stop = false`' : 'the build that `--baseline` names'}.`,
      `Each Traefik receives ${requestsPerSecond} requests per second and does not retry. A request fails unless it gets status 200.`,
      `The containers have an HTTP check. Unless they exit at the signal, they serve until Docker kills them ${stopTimeoutSeconds} s later.`,
      `Each action is repeated ${rounds} times with new containers, each time at another point of the check interval. The parentheses show the rounds.`,
    ].join(' '),
    columns: ['Action', 'This build', 'Control'],
    rows,
    data: rows.map(({ cells }) => cells),
  };
  printSection(section);
  const results = join(process.cwd(), 'test', 'bench', 'results');
  writeReport(results, 'restarts', describeMachine(loadAtStart), [section], 'npm run bench -- restarts');
  checkThresholds([section]);
} finally {
  for (const cleanUp of cleanUps) await cleanUp();
}
