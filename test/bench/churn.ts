/**
 * Checks for memory leaks while 2,000 containers start and stop. At intervals, the benchmark removes all containers,
 * forces a garbage collection and measures memory, which must not grow with the number of containers so far.
 */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Context } from './support/context.ts';
import { withEngine } from './support/engine-agent.ts';
import { HeapProbe } from '../helpers/agents/heap-probe.ts';
import type { EngineApi } from '../helpers/engine-api.ts';
import { http } from './support/http.ts';
import { progress, type Section, show } from './support/report.ts';
import { slope } from './support/stats.ts';
import type { RunningSubject } from './support/subject.ts';

const containers = 2_000;
const quickContainers = 200;
const samples = 10;
/** The number of containers that run concurrently. */
const parallel = 4;
/**
 * The tolerated heap growth per container in the second half of the run, in bytes. Leaking one record per container
 * would exceed it.
 */
const heapSlopeMax = 500;
/** The heap spaces that hold retained data. Compiled code is in others, and grows while V8 optimizes functions. */
const dataSpaces = ['old_space', 'large_object_space'];
/** The time for the runtime to release pages after the forced collection (ms). */
const settleMs = 2_000;
/** The timeout of one registration (ms). */
const limitMs = 30_000;

interface Sample {
  readonly cycles: number;
  readonly heapBytes: number;
  readonly residentBytes: number;
}

export async function measureChurn(context: Context): Promise<Section> {
  const total = context.quick ? quickContainers : containers;
  const heap = new HeapProbe(join(context.root, '.cache', 'bench'), dataSpaces);
  const found = await withEngine(context, ['--userland-proxy=false'], async ({ api, startAgent }) => {
    const agent = await startAgent(undefined, heap.env);
    const points: Sample[] = [];
    for (let upTo = total / samples; upTo <= total; upTo += total / samples) {
      await Promise.all(
        Array.from({ length: parallel }, (_, worker) => cycles(api, agent, worker, total / samples / parallel)),
      );
      points.push(await settled(agent, upTo, heap));
      const { heapBytes, residentBytes } = points.at(-1)!;
      progress(
        `churn: ${upTo} of ${total}, heap ${show(heapBytes / 1e6)} MB, resident ${show(residentBytes / 1e6)} MB`,
      );
    }
    return points;
  });
  const half = found.slice(-samples / 2);
  const heapSlope = slope(half.map((point) => ({ x: point.cycles, y: point.heapBytes })));
  const residentSlope = slope(half.map((point) => ({ x: point.cycles, y: point.residentBytes })));
  return {
    title: `Memory after starting and removing ${total} containers`,
    method: `The benchmark starts and removes ${parallel} new containers at a time. It measures memory after a forced garbage collection, while no container runs. The heap is V8's old and large-object spaces, which hold retained data but no compiled code. The growth is the slope of the second half.`,
    columns: ['After', 'Heap (MB)', 'Resident (MB)'],
    rows: [
      ...found.map(({ cycles, heapBytes, residentBytes }) => ({
        cells: [`${cycles} containers`, show(heapBytes / 1e6), show(residentBytes / 1e6)],
      })),
      {
        cells: ['Growth per container (bytes)', show(heapSlope), show(residentSlope)],
        withinThreshold: heapSlope < heapSlopeMax,
      },
    ],
    data: { samples: found, heapSlope, residentSlope },
  };
}

/** Waits for each container to be registered before removing it. A missed container would invalidate the result. */
async function cycles(api: EngineApi, agent: RunningSubject, worker: number, count: number): Promise<void> {
  for (let done = 0; done < count; done++) {
    const service = `churn-${worker}`;
    const id = await api.create({ image: 'acme/bare', publish: 80, labels: { SERVICE_NAME: service } });
    await api.start(id);
    await instances(agent, service, 1);
    await api.remove(id);
    await instances(agent, service, 0);
  }
}

/** Waits until the service has `count` instances. */
async function instances(agent: RunningSubject, service: string, count: number): Promise<void> {
  let index = '0';
  for (const endMs = performance.now() + limitMs; performance.now() < endMs;) {
    const path = `/v1/health/service/${service}?index=${index}&wait=5s`;
    const { headers, text } = await http(agent.target, 'GET', path);
    if ((JSON.parse(text) as unknown[]).length === count) return;
    index = String(headers['x-consul-index']);
  }
  throw new Error(`timed out waiting for ${count} instances of ${service}\n${agent.log}`);
}

async function settled(agent: RunningSubject, done: number, heap: HeapProbe): Promise<Sample> {
  const heapBytes = await heap.measure(agent);
  await pause(settleMs);
  return { cycles: done, heapBytes, residentBytes: agent.residentBytes() };
}
