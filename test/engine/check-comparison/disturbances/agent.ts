/** Disturbances of the agent's process. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Difference, Disturbance } from '../support/expectations.ts';
import { ControlledServer, grpcServer, httpCheckOf, okServer } from '../support/servers.ts';
import { closedAddress } from '../support/target-host.ts';
import { longInterval } from './services.ts';

const promptFirstRun: Difference = { row: 'The first run of a new check', consul: ['unchecked'] };

export const reload: Disturbance = {
  name: 'checks are added and removed, and the agent reloads',
  services: {
    unchanged: { truth: ['passing'] },
    ttl: { truth: ['passing'] },
    dead: { truth: ['critical'] },
    'grace-period': { truth: ['passing'] },
    'new-in-file': { truth: ['passing'], difference: promptFirstRun },
    'new-in-api': { truth: ['passing'], difference: promptFirstRun },
    renumbered: {
      truth: ['passing'],
      difference: { row: 'A reload changes the generated ID of a check', consul: ['passing', 'unchecked', 'passing'] },
    },
  },
  async run(agents, host) {
    await agents.start();
    const check = await httpCheckOf(host, okServer());
    const target = new ControlledServer();
    const remainingCheck = await httpCheckOf(host, target.server);
    const unchanged = { unchanged: [check], dead: [{ TCP: closedAddress }] };
    await agents.reload({ ...unchanged, renumbered: [remainingCheck, check] });
    await agents.register('ttl', { TTL: '1h' });
    await agents.put('/v1/agent/check/pass/service:ttl');
    await agents.waitForResults();

    // Without a new result, the status after the reload stays visible.
    target.hold();
    await agents.reload({ ...unchanged, renumbered: [remainingCheck], 'new-in-file': [{ ...check, ...longInterval }] });
    await agents.register('new-in-api', { ...check, ...longInterval });
    await agents.register('grace-period', { TCP: closedAddress, Status: 'passing', ...longInterval });
    await agents.observe();
    target.release();
    await agents.waitForState('passing', ['renumbered']);
    await agents.waitForState('passing', ['new-in-file', 'new-in-api'], [agents.portolan]);
  },
};

/** The timeout that expires during the pause, in ms. It also has to cover the ordinary runs on a busy machine. */
const pausedTimeoutMs = 10_000;

export const pause: Disturbance = {
  name: 'the agent is paused',
  services: {
    http: { truth: ['passing'] },
    grpc: { truth: ['passing'] },
    script: { truth: ['passing'] },
    'fails-meanwhile': { truth: ['passing', 'critical'] },
    'responds-meanwhile': {
      truth: ['passing'],
      difference: { row: 'The agent is paused beyond a timeout', consul: 'unpredictable' },
    },
  },
  async run(agents, host) {
    await agents.start();
    const failing = new ControlledServer();
    const responding = new ControlledServer();
    await agents.register('http', await httpCheckOf(host, okServer()));
    await agents.register('grpc', { GRPC: `127.0.0.1:${await host.listen(grpcServer())}` });
    await agents.register('script', { Args: ['true'] });
    await agents.register('fails-meanwhile', await httpCheckOf(host, failing.server));
    await agents.register('responds-meanwhile', {
      ...(await httpCheckOf(host, responding.server)),
      Timeout: `${pausedTimeoutMs}ms`,
    });
    await agents.waitForResults();

    responding.hold();
    await agents.waitUntil('a request from each agent', () => responding.heldRequests >= agents.both.length);
    for (const agent of agents.both) agent.signal('SIGSTOP');
    failing.status = 503;
    await sleep(pausedTimeoutMs / 2);
    responding.release();
    await sleep(pausedTimeoutMs / 2);
    for (const agent of agents.both) agent.signal('SIGCONT');
    await agents.waitForState('critical', ['fails-meanwhile']);
  },
};

/** The agents have to restart between the crash and the end of this TTL, even on a busy machine (ms). */
const ttlMs = 50_000;
/** The time from the heartbeat to the crash, in ms. The restart extends the TTL by at least this much. */
const crashAfterMs = 20_000;

export const restart: Disturbance = {
  name: 'the agent crashes and restarts',
  services: {
    http: {
      truth: ['passing'],
      difference: { row: 'The agent restarts', consul: ['passing', 'unchecked', 'passing'] },
    },
    'missed-heartbeat': { truth: ['passing'] },
    'reported-failure': { truth: ['critical'] },
  },
  async run(agents, host) {
    await agents.start();
    const target = new ControlledServer();
    await agents.register('http', await httpCheckOf(host, target.server));
    await agents.register('reported-failure', { TTL: '1h' });
    await agents.put('/v1/agent/check/fail/service:reported-failure?note=down');
    await agents.waitForResults();
    await agents.register('missed-heartbeat', { TTL: `${ttlMs}ms` });
    const sendHeartbeat = (): Promise<void> => agents.put('/v1/agent/check/pass/service:missed-heartbeat');
    await sendHeartbeat();
    const originalExpiryMs = performance.now() + ttlMs;
    await agents.observe(crashAfterMs);

    await agents.kill();
    // Without a new result, the status after the restart stays visible.
    target.hold();
    await agents.start();
    await agents.observe();
    target.release();
    await agents.waitUntil('the original expiry of the TTL', () => performance.now() > originalExpiryMs);
    await agents.observe();
    await sendHeartbeat();
    await agents.waitForState('passing', ['http']);
  },
};
