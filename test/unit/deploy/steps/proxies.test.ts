// Tests which containers are reloaded or restarted after the address of a service has changed.
import { expect, test } from 'vitest';
import { callsWith, expectExit, protectedSteps, type Responses, useFakeHost } from './fake-host.ts';

const run = useFakeHost();

const reload = (containers: readonly string[], responses: Responses) =>
  run(protectedSteps('begin a shop web replacing', 'set_networks image front', 'reload_proxies'), {
    'a ps --filter=network=front *': `echo '${containers.join('\n')}'`,
    // Each container is named after its program.
    'a top *': 'echo "1 $3"',
    ...responses,
  });

test('the proxies on the network are reloaded, except for the changed service', async () => {
  const containers = ['nginx shop web', 'haproxy shop edge', 'openresty wiki web', 'nginx-exporter shop metrics'];
  const result = await reload(containers, { 'a run *': 'true' });
  expect(result.status).toBe(0);
  expect(result.calls.join().match(/(?<=--pid container:)\S+/g)).toEqual(['haproxy', 'openresty']);
});

test.each([
  ['shop', 'false', 1, "==> nginx on a may still use a former container's address"],
  ['wiki', 'false', 0, 'Warning: nginx on a may still use'],
  ['shop', '[ -e tried ] || { : >tried; false; }', 0, 'reloading nginx'],
])('a proxy of %s with the reload "%s" gives exit code %i', async (project, response, status, text) => {
  expectExit(await reload([`nginx ${project} edge`], { 'a run *': response }), status, text);
});

test('a proxy that cannot reload is restarted', async () => {
  const containers = ['nginx shop edge', 'haproxy shop db', 'openresty wiki edge'];
  const result = await reload(containers, { 'a run *': 'return 3', 'a restart *': 'true' });
  expectExit(result, 0, 'restarting haproxy, because it has no master process');
  expect(callsWith(result, 'a restart ')).toEqual(['a restart nginx', 'a restart haproxy', 'a restart openresty']);
});

test('a failed restart fails the deployment', async () => {
  expectExit(await reload(['nginx shop edge'], { 'a run *': 'return 3', 'a restart *': 'false' }), 1, 'may still use');
});

test('the deployment fails if the proxies cannot be listed', async () => {
  expectExit(await reload([], { 'a ps --filter=network=front *': 'false' }), 1, 'the deployment stopped at a');
});

test('each host has its own proxies', async () => {
  const steps = ['a', 'b'].flatMap((host) => [
    `begin ${host} shop web replacing`,
    'set_networks image front',
    'reload_proxies',
  ]);
  const result = await run(protectedSteps(...steps), {
    'b ps *': 'echo edge-1 shop edge',
    'b top *': 'echo 1 nginx',
    'b run *': 'true',
  });
  expectExit(result, 0, 'b: reloading edge-1');
});
