// Counts how often the planner reads the variables of the services, which most of its rules need. Unlike a time, that
// number does not depend on the machine.
import { expect, test } from 'vitest';
import type { ComposeFile } from '../../helpers/deployment-model/compose-file.ts';
import { loadPrograms } from '../../helpers/deployment-model/programs.ts';
import { recordPlanning, type Size } from '../../helpers/deployment-model/sized-application.ts';

const usual: Size = { services: 5, hosts: 3, hostsPerService: 2, replicasPerHost: 1 };

async function readsFor(size: Size): Promise<number> {
  let count = 0;
  const programs = await loadPrograms('checkout', (text) => {
    const file = JSON.parse(text) as ComposeFile;
    for (const service of Object.values(file.services)) {
      const { environment } = service;
      const get = () => {
        count++;
        return environment;
      };
      Object.defineProperty(service, 'environment', { get });
    }
    return file;
  });
  recordPlanning(size, programs);
  return count;
}

test.each<[string, Partial<Size>]>([
  ['services and hosts', { services: 20, hosts: 12 }],
  ['replicas on further hosts', { hostsPerService: 8, hosts: 12 }],
])('four times the %s need at most four times the reads', { tags: 'ci' }, async (_, change) => {
  const [before, after] = [await readsFor(usual), await readsFor({ ...usual, ...change })];
  expect(after).toBeGreaterThan(before);
  expect(after).toBeLessThanOrEqual(4 * before);
});
