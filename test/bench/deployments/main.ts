/**
 * `npm run bench -- deployments [--quick]`: counts the requests that fail behind Traefik and HAProxy while containers
 * on two hosts are replaced, once with `portolan drain` and once with only `docker stop`.
 */
import { execFile } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { debianClient, otherClient } from '../../helpers/programs/clients.ts';
import {
  checkThresholds,
  count,
  describeMachine,
  printSection,
  progress,
  type Row,
  type Section,
  writeReport,
} from '../support/report.ts';
import { median } from '../support/stats.ts';
import { agentPort, type Host, startHosts } from './hosts.ts';
import { startProxies } from './proxies.ts';
import { Traffic } from './traffic.ts';

const run = promisify(execFile);
const { values: options } = parseArgs({ options: { quick: { type: 'boolean', default: false } } });

/** The services are deployed in parallel. Each has one instance per host. */
const services = Array.from({ length: options.quick ? 2 : 10 }, (_, index) => `app${index}`);
const replacementsPerService = options.quick ? 2 : 10;
/** The request rate through each proxy. */
const requestsPerSecond = 5 * services.length;
/** The time limit for a new container to receive requests from both proxies, in ms. */
const readyLimitMs = 180_000;
/** Requests are counted for this long after the last replacement, so that late failures are included, in ms. */
const settleMs = 5_000;
/** The application responds with its container's name, and exits immediately on SIGTERM. */
const application = 'echo "$0" >/www/index.html; trap "exit 0" TERM; httpd -f -p 80 -h /www & wait';

const methods = ['portolan drain, then docker stop', 'docker stop'] as const;

interface Instance {
  readonly host: Host;
  readonly name: string;
}

let containersStarted = 0;

/** Starts a container and waits until it has served a request through each proxy. */
async function startInstance(service: string, host: Host, traffic: readonly Traffic[]): Promise<Instance> {
  const name = `${service}-${containersStarted++}`;
  const labels = [
    `SERVICE_NAME=${service}`,
    'SERVICE_CHECK_HTTP=/health',
    'SERVICE_CHECK_INTERVAL=2s',
    'traefik.enable=true',
    `traefik.http.routers.${service}.rule=Host(\`${service}\`)`,
  ].flatMap((label) => ['--label', label]);
  await host.engine.docker(
    'run',
    '-d',
    '--name',
    name,
    '-p',
    '80',
    ...labels,
    'acme/one',
    'sh',
    '-c',
    application,
    name,
  );
  const missing = (): string[] =>
    traffic.filter(({ responders }) => !responders.has(name)).map(({ proxy }) => proxy.name);
  await waitUntil(
    () => `a response of ${name} through ${missing().join(' and ')}\n${host.agent.log}`,
    () => missing().length === 0,
    readyLimitMs,
  );
  return { host, name };
}

/** @returns For each proxy, the time between the container's last response and its stop, in ms. */
async function stopInstance({ host, name }: Instance, drains: boolean, traffic: readonly Traffic[]): Promise<number[]> {
  const agent = `-http-addr=${host.agent.address}:${agentPort}`;
  if (drains) await run(process.execPath, [bundle, 'drain', agent, name]);
  const idleMs = traffic.map(({ responders }) => performance.now() - responders.get(name)!);
  await host.engine.docker('stop', name);
  await host.engine.docker('rm', name);
  return idleMs;
}

/** Waits for all tasks even if one fails, so that no task is still running during the cleanup. */
async function allFinished<T>(tasks: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(tasks);
  return Promise.all(tasks);
}

async function measure(hosts: readonly Host[], traffic: readonly Traffic[]): Promise<readonly Row[]> {
  progress(`starting ${services.length * hosts.length} containers`);
  const instances = await allFinished(
    services.map((service) => allFinished(hosts.map((host) => startInstance(service, host, traffic)))),
  );
  const rows: Row[] = [];
  for (const method of methods) {
    const drains = method === methods[0];
    await Promise.all(traffic.map((each) => each.takeTally()));
    const idleTimesMs: number[][] = [];
    const deploy = async (service: string, index: number): Promise<void> => {
      const running = instances[index]!;
      for (let round = 0; round < replacementsPerService; round++) {
        if (index === 0) progress(`${method}: round ${round + 1} of ${replacementsPerService}`);
        const old = running.shift()!;
        running.push(await startInstance(service, old.host, traffic));
        idleTimesMs.push(await stopInstance(old, drains, traffic));
      }
    };
    await allFinished(services.map(deploy));
    await pause(settleMs);
    const tallies = await Promise.all(traffic.map((each) => each.takeTally()));
    for (const [index, { requests, failures }] of tallies.entries()) {
      const failed = [...failures.values()].reduce((sum, each) => sum + each, 0);
      const causes = [...failures].map(([cause, each]) => `${cause}: ${each}`).join(', ');
      const idleS = idleTimesMs.map((each) => each[index]! / 1000);
      rows.push({
        cells: [
          `${traffic[index]!.proxy.name}: \`${method.replace(', then ', '`, then `')}\``,
          count(requests),
          count(failed),
          causes,
          drains ? `${median(idleS).toFixed(1)} / ${Math.min(...idleS).toFixed(1)}` : '',
        ],
        ...(drains ? { withinThreshold: failed === 0 } : {}),
      });
      progress(rows.at(-1)!.cells.join('  '));
    }
  }
  return rows;
}

async function versionOf(program: string, flag: string, env: NodeJS.ProcessEnv): Promise<string> {
  return /\d+\.\d+\.\d+/.exec((await run(program, [flag], { env })).stdout)?.[0] ?? '(unknown version)';
}

const [traefik, haproxy] = [otherClient('traefik'), debianClient('haproxy')];
const reason = engineSkipReason({ own: true });
if (traefik === undefined || haproxy === undefined || reason !== undefined) {
  process.stderr.write(`bench: cannot run deployments: ${reason ?? 'run test/interop/support/install.sh'}\n`);
  process.exit(1);
}

const loadAtStart = loadavg()[0]!;
const cleanUps: (() => Promise<void>)[] = [];
const defer = (cleanUp: () => Promise<void>): void => void cleanUps.unshift(cleanUp);
try {
  const hosts = await startHosts(bundle, defer);
  const traffic = startProxies(hosts[0], { traefik, haproxy }, services, defer).map(
    (proxy) => new Traffic(proxy, services, requestsPerSecond),
  );
  for (const each of traffic) defer(() => each.stop());
  const rows = await measure(hosts, traffic);
  const section: Section = {
    title: `Failed requests during ${services.length * replacementsPerService} rolling replacements`,
    method: [
      `Two hosts in network namespaces each run Docker ${await hosts[0].engine.docker('version', '-f', '{{.Server.Version}}')} and an agent: a server on the first, and a client on the second.`,
      `Traefik ${await versionOf(traefik.path, 'version', traefik.env)} (Consul Catalog provider with \`watch\`) and HAProxy ${await versionOf(haproxy.path, '-v', haproxy.env)} (SRV records) run on the first host, at nice level -10, without retries or their own health checks.`,
      `Each proxy receives up to ${requestsPerSecond} requests per second, spread evenly over ${services.length} services that have one container per host.`,
      `The services are deployed in parallel, with ${replacementsPerService} replacements each.`,
      'A replacement starts a container, waits until it has responded through both proxies, and stops the oldest one.',
      '`portolan drain` uses its default wait, and the application exits immediately on SIGTERM.',
      'A request fails unless it gets status 200.',
      "The idle time is the time from a container's last response to the end of `portolan drain`.",
    ].join(' '),
    columns: ['Proxy and method', 'Requests', 'Failed', 'Causes', 'Idle before the stop (s), median / least'],
    rows,
    data: rows.map(({ cells }) => cells),
  };
  printSection(section);
  if (!options.quick) {
    const results = join(process.cwd(), 'test', 'bench', 'results');
    writeReport(results, 'deployments', describeMachine(loadAtStart), [section], 'npm run bench -- deployments');
  }
  checkThresholds([section]);
} finally {
  for (const cleanUp of cleanUps) await cleanUp();
}
