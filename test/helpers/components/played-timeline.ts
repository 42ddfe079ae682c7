/** Plays the life of one container's service on the real local state and timeline. */
import { LocalState } from '../../../src/agent/local/local-state.ts';
import { Timeline } from '../../../src/agent/local/timeline.ts';
import { emptyService, type ExitCause, type HealthCheck, type TimelineEvent } from '../../../src/base/model/index.ts';
import { SeededRandom } from '../sim/seeded-random.ts';
import { VirtualClock } from '../sim/virtual-clock.ts';

const ids: Readonly<Record<string, string>> = {
  state: 'service:web:container',
  health: 'service:web:health',
  maintenance: '_service_maintenance:web',
  'node-maintenance': '_node_maintenance',
};
const id = 'c0ffee';
const Meta = { 'portolan-engine': 'E', 'portolan-container': id, 'portolan-port': '80/tcp' };
const service = { ...emptyService, ID: 'web', Service: 'web', Meta, CreateIndex: 0, ModifyIndex: 0 };
const owner = { token: '', origin: 'api' } as const;

/**
 * Starts the container, registers its service with the check `http`, and plays one step each second.
 * @param steps `set CHECK STATUS`, `result CHECK STATUS`, `remove CHECK`, `gone`, `register`, `wait SECONDS`, `reload`,
 * `ended CAUSE`, `corrected CAUSE`, or another kind of a container's event.
 * @param options.initial The first status of the check, or "" for a service without one.
 */
export async function playTimeline(steps: string, { initial = 'passing', discardCheckOutput = false } = {}) {
  const clock = new VirtualClock();
  const startMs = clock.wallMs();
  const timeline = new Timeline(clock);
  const state: LocalState = new LocalState({
    clock,
    random: new SeededRandom(1),
    options: { checkUpdateIntervalMs: 0, discardCheckOutput },
    onDirty: () => undefined,
    onEvent: (event) => timeline.recordLocalEvent(event, state),
  });
  const record = (kind: TimelineEvent['kind'], more: Partial<TimelineEvent> = {}): void =>
    timeline.recordLedgerChange({ id, event: { kind, container: 'web-1', service: '', serviceId: '', ...more } });
  const run = (action: string, name = '', Status = ''): void => {
    const CheckID = ids[name] ?? name;
    const Type = name.endsWith('maintenance') ? 'maintenance' : 'ttl';
    const ServiceID = name.startsWith('node') ? '' : 'web';
    const check = { CheckID, Name: name, Type, Status, Output: '', Notes: '', ServiceID, ServiceName: ServiceID };
    if (action === 'set') state.setCheck({ ...owner, check: check as HealthCheck, definition: { id: CheckID } });
    else if (Status === 'starting') state.updateCheck(CheckID, 'critical', 'output', false, { isStarting: true });
    else if (Status === 'paused' || Status === 'stopping')
      state.updateCheck(CheckID, 'critical', 'output', false, { expectedCause: Status });
    else if (action === 'result') state.updateCheck(CheckID, Status, 'output');
    else if (action === 'remove') state.removeCheck(CheckID);
    else if (action === 'gone') state.removeService('web');
    else if (action === 'reload') record('stopping', { isReload: true });
    else if (action === 'ended') record(action, { cause: name as ExitCause });
    else if (action === 'corrected') timeline.recordLedgerChange({ id, correction: { cause: name as ExitCause } });
    else if (action !== 'register') record(action as TimelineEvent['kind']);
    else {
      state.setService({ ...owner, service });
      if (initial !== '') run('set', 'http', initial);
    }
  };
  record('started');
  for (const step of ['register', ...steps.split(', ')]) {
    const words = step.split(' ') as [string, string?];
    if (words[0] === 'wait') await clock.advance(Number(words[1]) * 1_000);
    else run(...words);
    await clock.advance(1_000);
  }
  // The first start only tells the timeline the container's name.
  const all = timeline.read({ since: 0, container: '', withChecks: true, withPauses: true });
  return { events: all.filter(({ index }) => index > 1), startMs };
}
