// Tests when the listeners of a container are read with an exec, and what each outcome of that means.
import { expect, test, vi } from 'vitest';
import { type ContainerInspect, type DockerEngine, EngineError } from '../../../../../src/base/interfaces/index.ts';
import { mayRedirectPorts, readListeners } from '../../../../../src/host/registrator/index.ts';
import { socketTable } from '../../../../helpers/sim/proc-net.ts';

const { signal } = new AbortController();
const table = socketTable(['0.0.0.0:80']);
const read = { kind: 'read', listeners: [{ address: '0.0.0.0', port: 80, protocol: 'tcp' }] };
const unknown = (reason: string) => ({ kind: 'unknown', reason });
const printing = (text: string, more = {}) => vi.fn(async () => ({ output: Buffer.from(text), exitCode: 0, ...more }));
const failing = (status?: number) => () => Promise.reject(new EngineError('failed', status));

function readWith(engine: object, HostConfig: ContainerInspect['HostConfig'] = {}) {
  return readListeners(engine as DockerEngine, { Id: 'web', State: { Running: true }, HostConfig }, signal);
}

test.each<[string, () => Promise<object>, object]>([
  ['lacks the tables of IPv6', printing(`${table}\ngrep: /proc/net/tcp6: No such file`, { exitCode: 2 }), read],
  ['stops among the connections', printing(table + '\n 1: 020011AC:0050 010011AC:C000 01 '.repeat(4_094)), read],
  ['stops among the listeners', printing(socketTable(Array(4_096).fill('0.0.0.0:1'))), unknown('unreadable')],
  ['does not exist', printing('not found', { exitCode: 127 }), unknown('unreadable')],
  ['is killed after the first table', printing(table, { exitCode: 137 }), unknown('unreadable')],
  ['is denied by a socket proxy', failing(403), unknown('unreadable')],
  ['times out', printing(table, { timedOut: true }), { kind: 'timeout' }],
  ['meets a paused container', failing(409), { kind: 'timeout' }],
  ['does not reach the daemon', failing(), { kind: 'timeout' }],
])('the reading if the command %s', async (_title, exec, expected) => {
  expect(await readWith({ exec })).toEqual(expected);
});

test.each([
  ['', true],
  ['user.slice', true],
  ['/ecs/a1', false],
  ['ecstasks-a1.slice', false],
  ['machine.slice/machine-libpod_pod_a1.slice', false],
])('whether a container with the parent cgroup %j gets a command is %s', async (CgroupParent, getsCommand) => {
  const exec = printing(table);
  expect(await readWith({ exec }, { CgroupParent })).toEqual(getsCommand ? read : unknown('near_limit'));
  expect(exec).toHaveBeenCalledTimes(Number(getsCommand));
});

test.each([
  [{ CgroupParent: '/ecs/a1', Memory: 1 << 20 }, read],
  [{ Runtime: 'runsc' }, unknown('sandboxed')],
])('a visible container with %j gets no command', async (hostConfig, expected) => {
  const exec = printing('');
  expect(await readWith({ exec, readSocketTables: async () => [table] }, hostConfig)).toEqual(expected);
  expect(exec).not.toHaveBeenCalled();
});

test.each<[ContainerInspect['HostConfig'], boolean]>([
  [{ CapAdd: ['NET_RAW'] }, false],
  [{ CapAdd: ['NET_RAW', 'net_admin'] }, true],
  [{ CapAdd: ['ALL'] }, true],
  [{ Privileged: true }, true],
])('with %j in any member of a network namespace, whether ports may be redirected is %s', async (config, expected) => {
  const modes = { owner: 'bridge', web: 'container:owner', sidecar: 'container:owner', stranger: 'bridge' };
  for (const configured of Object.keys(modes)) {
    const inspectContainer = vi.fn(async (Id: string) => ({
      Id,
      HostConfig: { NetworkMode: modes[Id as keyof typeof modes], ...(Id === configured && config) },
    }));
    // Podman 5 lists no network modes.
    const listContainers = async () => Object.keys(modes).map((Id) => ({ Id, HostConfig: null }));
    const engine = { inspectContainer, listContainers } as Partial<DockerEngine> as DockerEngine;
    const web = await inspectContainer('web');
    const results = [await mayRedirectPorts(engine, web, signal), await mayRedirectPorts(engine, web, signal)];
    expect(results).toEqual(Array(2).fill(expected && configured !== 'stranger'));
    expect(inspectContainer.mock.calls.filter(([id]) => id === 'stranger').length).toBeLessThan(2);
  }
});
