/** Measures the share of a core that a busy application keeps while another container floods the agent. */
import { setTimeout as sleep } from 'node:timers/promises';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';
import { exactCpuMs } from '../support/cpu-time.ts';
import type { OneCoreHost } from './one-core-host.ts';

/** The number of different names. It exceeds the size of each of the agent's caches. */
const newNames = 100_000;
/** The time for a client to start and reach its rate, in ms. */
const warmUpMs = 700;

export interface Flood {
  readonly title: string;
  /** Returns the client's command for the address of the agent's DNS server. */
  readonly command: (resolver: string) => string;
}

export const floods: readonly Flood[] = [
  { title: 'One name, closed loop', command: (resolver) => `dnsperf -s ${resolver} -d /one-name -q 100 -l 600` },
  {
    title: 'New names, open loop',
    // With this window and timeout, the client never waits for a response.
    command: (resolver) => `dnsperf -s ${resolver} -d /new-names -q 65000 -t 0.1 -l 600 >/dev/null`,
  },
  { title: 'HTTP', command: () => 'wrk -t 1 -c 64 -d 600 http://127.0.0.1:8500/v1/health/service/consul' },
];

export async function importClients(host: OneCoreHost): Promise<void> {
  const files = {
    'one-name': 'consul.service.consul A\n',
    'new-names': Array.from({ length: newNames }, (_, at) => `n${at}.service.consul A\n`).join(''),
  };
  await importPrograms(host.engine, 'clients', { programs: ['dnsperf', 'wrk'], files });
}

/** Runs a flood beside an application, and returns the application's percentage of the core for each of the agent's shares. */
export async function measureFlood(
  host: OneCoreHost,
  command: string,
  allShares: readonly number[],
  windowMs: number,
): Promise<readonly number[]> {
  const { api } = host.engine;
  const application = await host.runEndlessLoop();
  const pid = Number(await host.engine.docker('inspect', '-f', '{{.State.Pid}}', application));
  const client = await host.run('--network=host', 'clients', 'sh', '-c', command);
  const percentages: number[] = [];
  for (const shares of allShares) {
    await host.setAgentShares(shares);
    await sleep(warmUpMs);
    const [startMs, startCpuMs] = [performance.now(), exactCpuMs(pid)];
    await sleep(windowMs);
    percentages.push((100 * (exactCpuMs(pid) - startCpuMs)) / (performance.now() - startMs));
  }
  if (!(await api.isRunning(client))) throw new Error(`"${command}" ended early: ${await api.logs(client)}`);
  await Promise.all([api.remove(client), api.remove(application)]);
  return percentages;
}
