// Tests which container `doctor NAME` calls from if the user names none.
import { expect, test } from 'vitest';
import { chooseCaller, type LocalContainer } from '../../../../src/cli/diagnosis/trace/callers.ts';

const agentResolver = '172.17.0.1';

function container(name: string, state: string, configuration = ''): LocalContainer {
  const network = { owner: { HostConfig: { Dns: [agentResolver] } }, networks: [{ Driver: 'bridge' }] };
  return { id: name, name, state, configuration, project: 'shop', ...network } as unknown as LocalContainer;
}

const choose = (containers: LocalContainer[], project?: string): string | undefined =>
  chooseCaller(containers, { name: 'db', project, agentResolver, instanceIds: new Set() })?.name;

test('a restarting container is chosen only if it calls the name, or is the only one of the project', () => {
  const [unrelated, web] = [container('unrelated', 'restarting'), container('web', 'running')];
  expect([choose([unrelated, web]), choose([unrelated, web], 'shop')]).toEqual(['web', 'web']);
  expect([choose([unrelated]), choose([unrelated], 'shop')]).toEqual([undefined, 'unrelated']);
  expect(choose([web, container('worker', 'restarting', 'host=db')])).toBe('worker');
});

test('the probe of another command is never chosen', () => {
  const probe = container('probe', 'running', 'portolan\ndoctor\n-probe={"name":"db"}');
  expect(choose([probe, container('web', 'running')])).toBe('web');
});
