/** Changes of the services themselves. */
import { readFileSync } from 'node:fs';
import type { Disturbance } from '../support/expectations.ts';
import { ControlledServer, httpCheckOf, okServer } from '../support/servers.ts';
import { closedAddress } from '../support/target-host.ts';

/** Consul starts a check at a random time within its interval. With this one, that is practically never. */
export const longInterval = { Interval: '100000h' };

export const failureAndRecovery: Disturbance = {
  name: 'services fail and recover',
  services: {
    http: { truth: ['passing', 'critical', 'warning', 'passing'] },
    ttl: { truth: ['passing', 'critical', 'warning', 'passing'] },
    'below-threshold': { truth: ['passing', 'warning', 'passing'] },
  },
  async run(agents, host) {
    await agents.start();
    const target = new ControlledServer();
    const check = await httpCheckOf(host, target.server);
    await agents.register('http', check);
    await agents.register('ttl', { TTL: '1h', Status: 'passing' });
    await agents.register('below-threshold', { ...check, FailuresBeforeCritical: 1000 });
    await agents.waitForResults();

    target.status = 503;
    await agents.put('/v1/agent/check/fail/service:ttl?note=down');
    await agents.waitForState('critical', ['http', 'ttl']);
    await agents.observe();

    target.status = 429;
    await agents.put('/v1/agent/check/warn/service:ttl');
    await agents.waitForState('warning', ['http', 'ttl', 'below-threshold']);

    target.status = 200;
    await agents.put('/v1/agent/check/pass/service:ttl');
    await agents.waitForState('passing', ['http', 'ttl', 'below-threshold']);
  },
};

export const scriptTimeout: Disturbance = {
  name: 'a script times out less often than its threshold allows',
  services: {
    script: {
      truth: ['passing'],
      difference: { row: 'A script that times out', consul: ['passing', 'critical'] },
    },
  },
  async run(agents, host) {
    await agents.start();
    const script = 'if [ -e hang ]; then echo >>"$AGENT.runs"; sleep 1000; fi';
    await agents.register('script', {
      Args: ['sh', '-c', script],
      Interval: '1s',
      Timeout: '10s',
      FailuresBeforeCritical: 1000,
    });
    await agents.waitForResults();

    const runFiles = agents.both.map(({ kind }) => host.writeFile(`${kind}.runs`, ''));
    host.writeFile('hang', '');
    await agents.waitUntil('the run after the timeout', () => runFiles.every((path) => readFileSync(path).length >= 2));
  },
};

/** Consul's shortest time until deregistration is a minute, and it looks for such services every 30 seconds. */
export const deregistration: Disturbance = {
  name: 'the time until deregistration passes',
  services: {
    healthy: { truth: ['passing'], difference: { row: 'The first run of a new check', consul: ['unchecked'] } },
    'awaiting-heartbeat': { truth: ['unchecked'] },
    dead: { truth: ['critical', 'deregistered'] },
  },
  async run(agents, host) {
    await agents.start();
    const limit = { DeregisterCriticalServiceAfter: '1m' };
    await agents.register('healthy', { ...(await httpCheckOf(host, okServer())), ...longInterval, ...limit });
    await agents.register('awaiting-heartbeat', { TTL: '1h', ...limit });
    await agents.register('dead', { TCP: closedAddress, ...limit });
    await agents.waitForState('deregistered', ['dead']);
  },
};
