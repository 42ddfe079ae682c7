// Tests which settings a reload passes to the agent's components.
import { expect, test, vi } from 'vitest';
import { httpOptions } from '../../../src/agent/component-options.ts';
import { CurrentConfig } from '../../../src/agent/current-config.ts';
import { AgentLifecycle, type Components } from '../../../src/agent/lifecycle.ts';
import { loadConfigSliced } from '../../../src/base/config/index.ts';
import { runSync } from '../../../src/base/lib/index.ts';
import { BusyClock } from '../../helpers/busy-clock.ts';
import { silentLogger } from '../../helpers/logger.ts';

function read(text: string): ReturnType<typeof loadConfigSliced> {
  const files = [{ path: 'a.hcl', text, format: 'hcl' }] as const;
  return loadConfigSliced({ flags: { dev: true }, files, host: { hostname: 'box', interfaces: [] } });
}

/** Returns the lifecycle of a `-dev` server that reads `nextText` at a reload. */
function lifecycleWith(nextText: string): AgentLifecycle {
  return new AgentLifecycle({
    settings: new CurrentConfig(runSync(read('# The defaults apply.')), () => read(nextText)),
    logger: silentLogger,
    clock: new BusyClock(),
    setLogLevel: () => undefined,
    httpOptions: (config) => httpOptions(config, '/ui'),
    print: () => undefined,
  });
}

/** Returns components whose methods do nothing, except for the given ones. */
function componentsWith(methods: Readonly<Record<string, object>>): Components {
  const stub = (given: object = {}): object =>
    new Proxy(given, { get: (target, name): unknown => Reflect.get(target, name) ?? (() => undefined) });
  const fixed: Record<string, object> = { registrators: [], joins: [], addresses: { hostAddress: stub() } };
  const all: Record<string, object> = { dns: { prepareReload: () => () => undefined }, ...methods };
  return new Proxy({}, { get: (_, name: string) => fixed[name] ?? stub(all[name]) }) as Components;
}

test('the HTTP and DNS servers keep their datacenter, node name and domain after a reload', async () => {
  const lifecycle = lifecycleWith('datacenter = "dc2" node_name = "new" domain = "example" enable_debug = false');
  const reload = vi.fn<(options: object) => void>();
  const prepareReload = vi.fn<(options: object) => () => void>(() => () => undefined);
  await lifecycle.reload(componentsWith({ http: { reload }, dns: { prepareReload } }));
  expect(reload.mock.lastCall).toMatchObject([{ datacenter: 'dc1', dnsDomain: 'consul.', enableDebug: false }]);
  expect(prepareReload.mock.lastCall).toMatchObject([{ datacenter: 'dc1', nodeName: 'box' }]);
});

test('start-up registers the services from the reloaded configuration if a reload happens during start-up', async () => {
  const lifecycle = lifecycleWith('service { name = "web" }');
  const restore = vi.fn<(services: object, checks: object) => void>(() => lifecycle.exit(0));
  const components: Components = componentsWith({
    role: { prepare: () => lifecycle.reload(components) },
    registry: { restore },
  });
  expect(await lifecycle.run(components)).toBe(0);
  expect(restore.mock.lastCall).toMatchObject([[{ name: 'web' }], []]);
});

test('container DNS listens before any other component starts, and until all have stopped', async () => {
  const lifecycle = lifecycleWith('');
  const calls: string[] = [];
  const recording = (component: string, ...methods: readonly string[]): object =>
    Object.fromEntries(methods.map((method) => [method, () => void calls.push(`${component}.${method}`)]));
  const components = componentsWith({
    containerDns: recording('containerDns', 'start', 'markReady', 'markStopping', 'stop'),
    tokens: recording('tokens', 'load'),
    role: recording('role', 'start', 'stop'),
    virtualAddresses: recording('virtualAddresses', 'start', 'stop'),
    dns: { start: () => (lifecycle.exit(0), []) },
    signals: { isLeaving: false },
  });
  await lifecycle.run(components);
  expect(calls.slice(0, 2)).toEqual(['containerDns.start', 'tokens.load']);
  expect(calls.slice(4, 6)).toEqual(['containerDns.markReady', 'containerDns.markStopping']);
  expect(calls.slice(6)).toEqual(['virtualAddresses.stop', 'role.stop', 'containerDns.stop']);
});

test('a server rejects a reload that sets acl.down_policy to a value that is invalid at start-up', async () => {
  const lifecycle = lifecycleWith('acl { down_policy = "extend" }');
  await expect(lifecycle.reload(componentsWith({}))).rejects.toThrow('acl.down_policy cannot be "extend"');
});
