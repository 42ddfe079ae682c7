/** Measures the resident memory and CPU time of an idle agent with 30 registered containers. */
import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { waitUntil } from '../helpers/wait.ts';
import type { Context } from './support/context.ts';
import { withEngine } from './support/engine-agent.ts';
import { progress, type Row, type Section, show } from './support/report.ts';
import { median } from './support/stats.ts';
import type { RunningSubject } from './support/subject.ts';

const containers = 30;
/** The limit for resident memory (MB). */
const limitMb = 120;
/** The delay from the last registration to the first sample, which allows start-up garbage to be collected (ms). */
const settleMs = 15_000;
const watchMs = 30_000;
const sampleIntervalMs = 500;

export async function measureMemory(context: Context): Promise<Section> {
  const [settle, watch] = context.quick ? [3_000, 5_000] : [settleMs, watchMs];
  const found = await withEngine(context, [], async ({ api, startAgent }) => {
    progress(`memory: starting ${containers} containers`);
    for (let made = 0; made < containers; made++) {
      await api.start(await api.create({ image: 'acme/one', publish: 80 }));
    }
    const results: Found[] = [];
    for (const node of context.nodes) {
      const label = `Node.js ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`;
      progress(`memory: ${label}`);
      const agent = await startAgent(node);
      await waitUntil(`${containers} services`, async () => (await instances(agent)) === containers);
      await pause(settle);
      results.push({ label, ...(await sampleUsage(agent, watch)) });
    }
    return results;
  });
  return {
    title: `An idle agent with ${containers} containers`,
    method: `Each container is a registered service. The benchmark samples resident memory (VmRSS) every ${sampleIntervalMs} ms for ${watch / 1000} s, starting ${settle / 1000} s after the last registration.`,
    columns: ['Runtime', 'Resident (MB)', 'Peak (MB)', 'Used heap (MB)', 'CPU (%)'],
    rows: found.map(({ label, residentMb, highestMb, heapMb, cpuShare }): Row => ({
      cells: [label, show(residentMb), show(highestMb), show(heapMb), show(cpuShare * 100)],
      withinThreshold: highestMb < limitMb,
    })),
    data: found,
  };
}

interface Figures {
  readonly residentMb: number;
  readonly highestMb: number;
  readonly heapMb: number;
  /** The CPU usage, as a fraction of one core. */
  readonly cpuShare: number;
}

interface Found extends Figures {
  readonly label: string;
}

async function instances(agent: RunningSubject): Promise<number> {
  return (await agent.get<unknown[]>('/v1/health/service/one')).length;
}

async function sampleUsage(agent: RunningSubject, watchForMs: number): Promise<Figures> {
  const resident: number[] = [];
  const cpuMs = agent.cpuMs();
  const startMs = performance.now();
  while (performance.now() - startMs < watchForMs) {
    resident.push(agent.residentBytes() / 1e6);
    await pause(sampleIntervalMs);
  }
  const cpuShare = (agent.cpuMs() - cpuMs) / (performance.now() - startMs);
  return {
    residentMb: median(resident),
    highestMb: Math.max(...resident),
    heapMb: (await heapBytes(agent)) / 1e6,
    cpuShare,
  };
}

/** Returns the used heap in bytes, from the agent's metrics. */
async function heapBytes(agent: RunningSubject): Promise<number> {
  const { Gauges } = await agent.get<{ Gauges: { Name: string; Value: number }[] }>('/v1/agent/metrics');
  const gauge = Gauges.find(({ Name }) => Name.endsWith('.runtime.alloc_bytes'));
  if (gauge === undefined) throw new Error('the agent has no gauge runtime.alloc_bytes');
  return gauge.Value;
}
