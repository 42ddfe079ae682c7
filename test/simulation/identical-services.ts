/**
 * Shows that a refactoring has changed no container's services or health in generated histories. Run it with `record FILE`
 * before the change, and with `compare FILE` after it. Differences in verdicts are only listed, each with an example.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { seedsOf } from '../helpers/settings.ts';
import { ContainerHistories, containersPerHost, type Observation } from './support/host/container-histories.ts';

const [mode, file] = process.argv.slice(2);
const seeds = seedsOf({ quick: 1000, soak: 10_000 });

async function record(path: string): Promise<void> {
  const recording: Record<number, readonly Observation[]> = {};
  for (const seed of seeds) recording[seed] = await new ContainerHistories(seed).run();
  writeFileSync(path, JSON.stringify(recording));
}

async function compare(path: string): Promise<void> {
  const recording = JSON.parse(readFileSync(path, 'utf8')) as Record<number, readonly Observation[]>;
  const verdictKinds = new Map<string, { count: number; example: string }>();
  let differingHosts = 0;
  for (const seed of seeds) {
    const histories = new ContainerHistories(seed);
    const pairs = (await histories.run()).map((now, index) => ({
      was: recording[seed]![index]!,
      now,
      place: `seed ${seed}, ${now.container} at ${now.atMs} ms`,
    }));
    if (seeds.length === 1) console.log(histories.steps.join('\n'));
    const first = pairs.find(({ was, now }) => was.services !== now.services);
    if (first !== undefined) {
      differingHosts++;
      console.log(`${first.place}\n  before: ${first.was.services}\n  after:  ${first.now.services}`);
    }
    for (const { was, now, place } of pairs.filter((pair) => pair.was.verdict !== pair.now.verdict))
      verdictKinds.getOrInsert(`${was.verdict} => ${now.verdict}`, { count: 0, example: place }).count++;
  }
  for (const [kind, { count, example }] of [...verdictKinds].sort(([, a], [, b]) => b.count - a.count))
    console.log(`${kind}: ${count} times, first at ${example}`);
  const historyCount = seeds.length * containersPerHost;
  console.log(`${historyCount} histories on ${seeds.length} hosts; the services differ on ${differingHosts} hosts.`);
  process.exitCode = Number(differingHosts > 0);
}

if (file === undefined || (mode !== 'record' && mode !== 'compare')) {
  console.error('usage: node test/simulation/identical-services.ts record|compare FILE');
  process.exit(2);
}
await (mode === 'record' ? record(file) : compare(file));
