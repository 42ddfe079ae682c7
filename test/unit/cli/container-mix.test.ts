// Mixes healthy and failed containers of known kinds, and requires the true number of failing ones in every view.
import { expect, onTestFinished, test } from 'vitest';
import type { HostReportsView, NodeInfo } from '../../../src/base/model/index.ts';
import { fetchHost, glyphsFor, toAnsi } from '../../../src/cli/host-view/index.ts';
import { drawScreen, handleKey, initialState, watchCluster, withCluster } from '../../../src/cli/top/index.ts';
import type { Cluster } from '../../../src/cli/top/listings.ts';
import type { TimelineView } from '../../../src/http/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { hostItems } from '../../../src/ui/pages/host/host-items.ts';
import { lanesOf } from '../../../src/ui/pages/timeline/lanes.ts';
import { reportedHostView, summarizeHost } from '../../../src/views/index.ts';
import {
  generateContainers,
  oneOfEachKind,
  planContainers,
  type PlannedContainer,
} from '../../helpers/container-mix/generate.ts';
import { kindOf } from '../../helpers/container-mix/kinds.ts';
import { type MixedHost, nodeName, startMixedHost } from '../../helpers/container-mix/mixed-host.ts';

async function start(planned: readonly PlannedContainer[]): Promise<MixedHost> {
  const host = await startMixedHost(planned);
  onTestFinished(() => host.close());
  return host;
}

const output = async (host: MixedHost, ...argv: readonly string[]): Promise<string> => (await host.run(argv)).stdout;
const doctor = ['doctor', '-metadata=never'];

/** Returns the overview of `top`, which the pages of services and nodes read too. */
function readOverview({ client }: MixedHost): Promise<Cluster> {
  const stop = new AbortController();
  return new Promise((resolve) => {
    const onCluster = (cluster: Cluster | undefined): void => {
      if (cluster === undefined || cluster.reports.length === 0) return;
      stop.abort();
      resolve(cluster);
    };
    void watchCluster(client, new SystemClock(), onCluster, stop.signal);
  });
}

async function topScreen(host: MixedHost, cluster: Cluster, key: string): Promise<string> {
  const state = withCluster(handleKey(initialState(await fetchHost(host.client)), key).state, cluster);
  const lines = drawScreen(state, { columns: 130, rows: 150, glyphs: glyphsFor({}), nowMs: Date.now() });
  return lines.map((line) => toAnsi(line, false)).join('\n');
}

async function nodePageView({ client }: MixedHost) {
  const node = await client.json<NodeInfo>('GET', `/v1/internal/ui/node/${nodeName}`);
  const { hosts } = await client.json<HostReportsView>('GET', '/v1/internal/ui/hosts', { query: { node: nodeName } });
  return reportedHostView(node, hosts[0], { nowMs: Date.now() });
}

const countIn = (text: string): number =>
  Number(/(\d+) containers? (?:on \S+ )?(?:is |are )?failing/.exec(text)?.[1] ?? 0);

async function expectFailuresInEveryView(planned: readonly PlannedContainer[]): Promise<void> {
  const host = await start(planned);
  const registered = host.containers.filter(({ registeredAs }) => registeredAs.length > 0);
  expect(registered).toEqual(host.containers.filter(({ kind }) => kindOf(kind).isRegistered));
  const failed = planned.filter(({ truth }) => truth === 'failed').map(({ name }) => name);

  const overview = await readOverview(host);
  const pages = [(await fetchHost(host.client)).view, await nodePageView(host)];
  const naming = {
    ps: await output(host, 'ps'),
    'wide ps': (await host.run(['ps'], { COLUMNS: '200' })).stdout,
    'ps -cluster': await output(host, 'ps', '-cluster'),
    'doctor -cluster': await output(host, 'doctor', '-cluster'),
    top: await topScreen(host, overview, 'k'),
  };
  const texts = Object.entries({
    ...naming,
    doctor: await output(host, ...doctor),
    'services of top': await topScreen(host, overview, 's'),
    'nodes of top': await topScreen(host, overview, 'n'),
    'page of this host': summarizeHost(pages[0]!, true),
    'page of a node': summarizeHost(pages[1]!, true),
  });
  expect(texts.map(([view, text]) => [view, countIn(text)])).toEqual(texts.map(([view]) => [view, failed.length]));
  for (const [view, text] of Object.entries(naming))
    expect(
      failed.filter((name) => !text.includes(name)),
      view,
    ).toEqual([]);
  for (const [view, text] of texts) {
    expect(text, view).not.toMatch(/\d services? (?:is|are) (?:passing|critical)|other (?:instance|problem)/);
    if (failed.length > 0) expect(text, view).not.toMatch(/\ball \d|no problems|no service is known/i);
  }
  const shownAsFailing = pages.map((view) => {
    const items = hostItems(view).filter(({ isFailing }) => isFailing);
    return [...new Set(items.map(({ container }) => container!.name))];
  });
  for (const names of [...shownAsFailing, overview.failingContainers.map(({ name }) => name)])
    expect(names.toSorted()).toEqual(failed.toSorted());
  if (failed.length === 0) expect(naming['doctor -cluster']).toMatch(/^No problems found on 1 host\./);
}

test('every view counts and names the failing containers among one of each kind', () =>
  expectFailuresInEveryView(oneOfEachKind()));

test.each(Array.from({ length: 12 }, (_, index) => index + 1))(
  'every view counts and names the failing containers of the seed %i',
  { tags: 'ci' },
  (seed) => expectFailuresInEveryView(generateContainers(seed)),
);

test('a restart loop that has ended follows the current faults, and is no warning', async () => {
  const host = await start(
    planContainers([
      { project: 'a', kinds: ['ended-restart-loop'] },
      { project: 'z', kinds: ['unhealthy-worker'] },
    ]),
  );
  const history = /! The container z-unhealthy[^]*\n *- The container a-ended[^]*It has been running\s+since\./;
  for (const argv of [['ps'], ['ps', '-cluster'], ['doctor', '-cluster']])
    expect(await output(host, ...argv)).toMatch(history);
  expect(await output(host, 'doctor', '-cluster')).toMatch(/^1 container is failing\. 1 earlier failure is over\.\n/);
  expect(await output(host, 'ps')).not.toContain('ignored');
});

test('a replica that has crashed still fails after another one has started', async () => {
  const host = await start(planContainers([{ project: 'shop', kinds: ['tcp-service', 'crash'] }]));
  host.agent.engine.restart(host.containers[0]!.id);
  await host.settle();
  expect([countIn(await output(host, 'ps')), countIn(await output(host, 'doctor', '-cluster'))]).toEqual([1, 1]);
});

test('a container that removes itself after its crash counts in every view', async () => {
  const [planned] = planContainers([{ project: undefined, kinds: ['crash'] }]);
  const host = await start([{ ...planned!, spec: { ...planned!.spec, autoRemove: true } }]);
  const texts = [await output(host, 'ps'), await output(host, ...doctor), await output(host, 'doctor', '-cluster')];
  expect([...texts.map(countIn), (await readOverview(host)).failingContainers.length]).toEqual([1, 1, 1, 1]);
});

test('a failing node check is the reason of a critical service, since the time of its own change', async () => {
  const host = await start(planContainers([{ project: 'shop', kinds: ['tcp-service', 'tcp-service'] }]));
  const { registry, clock } = host.agent;
  await registry.registerCheck({ name: 'disk', ttlMs: 600_000, status: 'passing' }, { token: '', origin: 'api' });
  await host.settle();
  const changedMs = clock.wallMs();
  await registry.updateTtlCheck('disk', 'critical', '99% used');
  await host.settle();

  const { rows } = (await fetchHost(host.client)).view;
  const expected = { since: changedMs, health: { line: 'node check "disk": 99% used' } };
  expect(rows).toMatchObject([expected, expected]);
  expect(await output(host, 'ps', rows[0]!.container!.name)).toMatch(
    /^\S+ is critical since .*\n {2}Node check "disk", critical:\n {2}99% used\n/,
  );
  const report = await output(host, ...doctor);
  expect(report).toMatch(/^The agent works, but 2 instances on reghost are critical\./);
  expect(report.match(/99% used/g)).toHaveLength(1);
  // This report lacks the time of the check. Another host must not show the one at which the instance began to pass.
  expect((await nodePageView(host)).rows).toMatchObject([{ since: undefined }, { since: undefined }]);
});

test('the timeline shows a pause only while it lasts, and omits the containers of doctor', async () => {
  const host = await start(planContainers([{ project: 'shop', kinds: ['tcp-service'] }]));
  const { engine, clock } = host.agent;
  const pausedMs = clock.wallMs();
  engine.pause(host.containers[0]!.id);
  engine.run({ name: 'portolan-doctor-0a1b2c3d', labels: { SERVICE_IGNORE: 'true' } });
  await host.settle();
  const read = async (query = {}) =>
    (await host.client.json<TimelineView>('GET', '/v1/agent/timeline', { query })).events;
  const pausedPeriods = async () =>
    lanesOf(await read({ checks: true }))[0]!
      .segments.filter((segment) => segment.state === 'paused')
      .map(({ from, to }) => [from, to].map((ms) => Math.min(60, Math.round((ms - pausedMs) / 1000))));
  expect(await pausedPeriods()).toEqual([[0, 60]]);

  engine.unpause(host.containers[0]!.id);
  engine.setHealth(host.containers[0]!.id, 'healthy', 'ok');
  await host.settle();
  expect(await pausedPeriods()).toEqual([[0, 1]]);
  expect(JSON.stringify(await read())).not.toMatch(/portolan-doctor|check-set|check-removed/);
  expect(await output(host, 'ps')).not.toContain('portolan-doctor');
});

test('every view dates the state of a paused container from the pause, and then from its end', async () => {
  const host = await start(planContainers([{ project: 'shop', kinds: ['tcp-service'] }]));
  const { engine, clock } = host.agent;
  const { id } = host.containers[0]!;
  const expectChange = async (change: () => void, state: string) => {
    const changedMs = clock.wallMs();
    change();
    await host.settle();
    for (const { rows } of [(await fetchHost(host.client)).view, await nodePageView(host)]) {
      expect(rows).toMatchObject([{ health: { state } }]);
      expect(rows[0]!.since).toBeGreaterThanOrEqual(changedMs);
    }
  };
  await expectChange(() => engine.pause(id), 'critical');
  await expectChange(() => engine.unpause(id), 'passing');
});
