// Draws the timeline that the real registrator and checks produce for a container that waits for its port.
import { expect, test } from 'vitest';
import { Timeline } from '../../../../src/agent/local/timeline.ts';
import { lastServiceChanges } from '../../../../src/base/model/index.ts';
import { lanesOf } from '../../../../src/ui/pages/timeline/lanes.ts';
import { stateOfEvent } from '../../../../src/views/index.ts';
import { type AgentOnHost, agentOnHost } from '../../../helpers/components/agent-on-host.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';

const alias = { labels: { SERVICE_NAME: 'web', SERVICE_ALIAS: 'other' } };
const twoPorts = { published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] } };

async function opensAfter(seconds: number, spec: Partial<FakeContainerSpec>) {
  const host: AgentOnHost = await agentOnHost({}, undefined, (event) => timeline.recordLocalEvent(event, host.state));
  const timeline = new Timeline(host.clock);
  const id = host.run(8080, spec);
  host.listeners.set(id, []);
  await host.clock.advance(seconds * 1000);
  const openedMs = host.clock.wallMs();
  host.listeners.set(id, ['0.0.0.0:80']);
  await host.clock.advance(120_000);
  const events = timeline.read({ since: 0, container: '', withChecks: true });
  const lanes = lanesOf(events).map(({ segments }) => [...new Set(segments.map(({ state }) => state))].join());
  const hasFailure = events.some((event) => stateOfEvent(event) === 'critical');
  return { lanes, hasFailure, openedMs, changes: lastServiceChanges(events) };
}

test.each<[string, number, Partial<FakeContainerSpec>, string[], boolean]>([
  ['an ordinary start', 20, {}, ['pending,unchecked'], false],
  ['a start with an alias', 20, alias, ['pending,unchecked', 'pending,passing'], false],
  ['a start with an unused port', 20, twoPorts, ['pending,unchecked', 'pending,unused'], false],
  ['a port that opens late', 90, {}, ['pending,critical,unchecked'], true],
  ['a late port with an alias', 90, alias, ['pending,critical,unchecked', 'pending,critical,passing'], true],
])('the timeline of %s', async (_, seconds, spec, lanes, hasFailure) => {
  expect(await opensAfter(seconds, spec)).toMatchObject({ lanes, hasFailure });
});

test('an instance has had its state since its port was found open', async () => {
  const { changes, openedMs } = await opensAfter(20, {});
  expect(changes[0]!.at - openedMs).toSatisfy((delayMs) => delayMs >= 0 && delayMs < 10_000);
});
