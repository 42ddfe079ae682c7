// Registers the same checks on the built agent and on Consul 1.8.7, and compares their states over time. The tables in
// targets/ and disturbances/ state the truth about each service. An agent may deviate from it only as the manual says.
//
// No expectation depends on speed. A state lasts until the test has seen it, and healthy targets have long timeouts.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { pause, reload, restart } from './disturbances/agent.ts';
import { daemonRestart, longCopy, pausedDaemon } from './disturbances/docker.ts';
import { agentCertificateName, failedProxy, silentResolver } from './disturbances/network.ts';
import { deregistration, failureAndRecovery, scriptTimeout } from './disturbances/services.ts';
import { AgentPair } from './support/agent-pair.ts';
import { installCertificates } from './support/certificates.ts';
import type { CheckDefinition, Disturbance, Expectation, Target, TargetContext } from './support/expectations.ts';
import { TargetHost } from './support/target-host.ts';
import { addresses } from './targets/addresses.ts';
import { dockerTargets, scriptTargets } from './targets/commands.ts';
import { grpcTargets } from './targets/grpc.ts';
import { httpRequests } from './targets/http-requests.ts';
import { httpResponses } from './targets/http-responses.ts';
import { httpsTargets } from './targets/https.ts';
import { passiveTargets } from './targets/passive.ts';
import { tcpTargets } from './targets/tcp.ts';

const targetsByKind: Readonly<Record<string, readonly Target[]>> = {
  'TTL and alias': passiveTargets,
  TCP: tcpTargets,
  HTTP: [...addresses('HTTP'), ...httpRequests, ...httpResponses],
  HTTPS: httpsTargets,
  gRPC: grpcTargets,
  script: scriptTargets,
  Docker: dockerTargets,
};
const targets = Object.values(targetsByKind).flat();
const serviceIdOf = (target: Target): string => `target-${targets.indexOf(target)}`;

/** The longest come first, because only five run at a time. */
const disturbances = [restart, longCopy, silentResolver, pause, scriptTimeout, failureAndRecovery, reload, failedProxy];
const releaseDisturbances = [deregistration, pausedDaemon, daemonRestart, agentCertificateName];

/** The timeout of one comparison, in ms. It exceeds that of a wait, whose error shows the states. */
const timeout = 300_000;
const canRun = engineSkipReason({ own: true }) === undefined && clusterPrerequisites('check comparison') !== undefined;

function expectStates(context: TestContext, agents: AgentPair, id: string, { truth, difference }: Expectation): void {
  for (const agent of agents.both) {
    const expected = difference?.[agent.kind] ?? truth;
    if (expected === 'unpredictable') continue;
    const states = agent.historyOf(id).map(({ state }) => state);
    context.expect.soft(states, `${agents.describe(id)}the states in ${agent.kind}`).toEqual(expected);
  }
}

/** Records the states of some targets, and removes their checks again so that they use no more CPU time. */
async function recordTargets(context: TargetContext, rows: readonly Target[]): Promise<void> {
  const { agents } = context;
  const checks = new Map<string, CheckDefinition>();
  for (const row of rows) checks.set(serviceIdOf(row), await row.setup(context));
  await Promise.all([...checks].map(([id, check]) => agents.register(id, check)));
  for (const agent of agents.both) {
    const checkedRows = rows.filter(({ difference }) => !difference?.[agent.kind]?.includes('unchecked'));
    await agents.waitForResults(checkedRows.map(serviceIdOf), [agent]);
  }
  await agents.observe();
  await agents.waitForDns();
  await Promise.all([...checks.keys()].map((id) => agents.deregister(id)));
}

describe.runIf(canRun).concurrent('targets', () => {
  let host: TargetHost;
  let agents: AgentPair;

  beforeAll(async () => {
    host = new TargetHost();
    agents = new AgentPair(host);
    const certificates = await installCertificates(host);
    const docker = await agents.startWithDocker();
    const container = await docker.run('--network=none', 'acme/plain');
    const context = { host, agents, certificates, docker, container };
    for (const rows of Object.values(targetsByKind)) await recordTargets(context, rows);
    await agents.kill();
  }, timeout);

  afterAll(async () => {
    await agents?.close();
    host?.close();
  });

  for (const [kind, rows] of Object.entries(targetsByKind)) {
    for (const row of rows) {
      test(`${kind}: ${row.name} (${row.truth.join()})`, (context) =>
        expectStates(context, agents, serviceIdOf(row), row));
    }
  }
});

describe.runIf(canRun).concurrent('disturbances', { timeout }, () => {
  async function compare(context: TestContext, { run, services }: Disturbance): Promise<void> {
    const host = new TargetHost();
    const agents = new AgentPair(host);
    try {
      await run(agents, host);
      await agents.observe();
      await agents.waitForDns();
      for (const [id, expectation] of Object.entries(services)) expectStates(context, agents, id, expectation);
    } finally {
      await agents.close();
      host.close();
    }
  }

  for (const each of releaseDisturbances) test(each.name, { tags: 'release' }, (context) => compare(context, each));
  for (const each of disturbances) test(each.name, (context) => compare(context, each));
});

describe('differences', () => {
  const expectations: readonly Expectation[] = [
    ...targets,
    ...[...disturbances, ...releaseDisturbances].flatMap(({ services }) => Object.values(services)),
  ];

  test('the manual has a row for each difference, and no other row', () => {
    const sections = readFileSync('docs/reference/compatibility.md', 'utf8').split(/^#+ /m);
    const section = sections.find((text) => text.startsWith('Health checks\n')) ?? '';
    const [_heading, _separator, ...rows] = [...section.matchAll(/^\| (.+?) \|/gm)].map(([, cell]) => cell);
    expect(new Set(rows)).toEqual(new Set(expectations.flatMap(({ difference }) => difference?.row ?? [])));
  });

  test('no difference permits Portolan to miss a failure', () => {
    const failures = expectations.filter(({ truth }) => truth.includes('critical'));
    expect(failures.filter(({ difference }) => difference?.portolan !== undefined)).toEqual([]);
  });
});
