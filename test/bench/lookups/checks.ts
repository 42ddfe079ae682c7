/** Measures the CPU time of HTTP health checks on client agents. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { progress } from '../support/report.ts';
import type { RunningSubject } from '../support/subject.ts';
import { Agents, managementToken } from './agents.ts';
import { type Results, rows } from './rows.ts';
import { type Settings, withoutCacheVariant } from './settings.ts';

export const checkCount = 1_000;
export const checkIntervalS = 10;
/** The time within which all checks must be passing in the catalog, in ms. */
const passingTimeoutMs = 120_000;
/** The share by which the number of check runs in a round may differ from the configured rate. */
const rateTolerance = 0.25;

/** Measures the client agents at the same time, because their checks cannot be paused to alternate the rounds. */
export async function measureChecks({ programs, consul, scale }: Settings, results: Results): Promise<void> {
  if (!results.wants('checks')) return;
  progress(rows.checks.label);
  const requests = new Map<string, number>();
  const application = createServer(({ url = '' }, response) => {
    requests.set(url, (requests.get(url) ?? 0) + 1);
    response.setHeader('Content-Type', 'application/json').end('{"status":"UP"}');
  });
  await once(application.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(application.address() as AddressInfo).port}`;
  const folder = mkdtempSync(join(tmpdir(), 'portolan-checks-'));
  try {
    await Agents.use(async (agents) => {
      const server = await agents.server(consul);
      const clients = await Promise.all(
        withoutCacheVariant(programs).map(async ({ contestant, subject }, at) => {
          const file = join(folder, `${at}.json`);
          writeFileSync(file, JSON.stringify({ services: servicesWithChecks(`${origin}/${at}`) }));
          const agent = await agents.client(subject, server, [`-config-file=${file}`]);
          return { contestant, agent, runs: () => requests.get(`/${at}`) ?? 0 };
        }),
      );
      const total = clients.length * checkCount;
      const deadlineMs = performance.now() + passingTimeoutMs;
      while ((await passingChecks(server)) < total && performance.now() < deadlineMs) await pause(2_000);
      await pause(scale.checkWarmUpIntervals * checkIntervalS * 1000);
      for (let round = 0; round < scale.rounds; round++) {
        const before = clients.map(({ agent, runs }) => ({ cpuMs: agent.exactCpuMs(), runs: runs() }));
        await pause(checkIntervalS * 1000);
        for (const [at, { contestant, agent, runs }] of clients.entries()) {
          const count = runs() - before[at]!.runs;
          if (Math.abs(count / checkCount - 1) > rateTolerance) {
            throw new Error(`${contestant} ran ${count} checks in ${checkIntervalS} s, expected ${checkCount}`);
          }
          results.add('checks', contestant, ((agent.exactCpuMs() - before[at]!.cpuMs) * 1000) / count);
        }
      }
      const passing = await passingChecks(server);
      if (passing !== total) throw new Error(`${passing} checks are passing, expected ${total}`);
    });
  } finally {
    application.close();
    rmSync(folder, { recursive: true });
  }
}

function servicesWithChecks(url: string): object[] {
  return Array.from({ length: checkCount }, (_, at) => ({
    name: `checked-${at}`,
    port: 8000,
    token: managementToken,
    check: { http: url, interval: `${checkIntervalS}s` },
  }));
}

async function passingChecks(server: RunningSubject): Promise<number> {
  const checks = await server.get<{ readonly ServiceID: string }[]>('/v1/health/state/passing');
  return checks.filter(({ ServiceID }) => ServiceID !== '').length;
}
