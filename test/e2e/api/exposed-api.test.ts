// Tests that the agent warns at start-up if anyone on the network can use its API.
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

test.each([
  [true, { client_addr: '0.0.0.0' }],
  [true, { addresses: { http: '0.0.0.0' }, acl: { enabled: true, default_policy: 'allow' } }],
  [false, { client_addr: '0.0.0.0', acl: { enabled: true, default_policy: 'deny' } }],
  [false, { addresses: { dns: '0.0.0.0' } }],
])('whether the agent warns about an exposed API at start-up is %s for the configuration %j', async (warns, config) => {
  const agent = await TestAgent.start({ mode: 'dev', config });
  onTestFinished(() => agent.close());
  await waitUntil('the end of the start', () => agent.log.includes('agent running!'));
  expect(/WARN.*the HTTP API listens beyond loopback.*0\.0\.0\.0:\d+/.test(agent.log)).toBe(warns);
});

const exposed = { bind_addr: '0.0.0.0', advertise_addr: '127.0.0.1' };
const encrypt = Buffer.alloc(32, 1).toString('base64');

test.each([
  [['the server RPC port', 'gossip'], exposed],
  [['the server RPC port'], { ...exposed, encrypt }],
  [['gossip'], { serf_wan: '0.0.0.0', encrypt, encrypt_verify_incoming: false }],
  [[], {}],
])('a server warns about the cluster ports %j for the configuration %j', async (expected, config) => {
  const agent = await TestAgent.start({ config });
  onTestFinished(() => agent.close());
  await waitUntil('the end of the start', () => agent.log.includes('agent running!'));
  const warnings = agent.log.matchAll(/WARN.*agent: (.*) listens beyond loopback.*0\.0\.0\.0:\d+/g);
  expect(Array.from(warnings, ([, port]) => port)).toEqual(expected);
});
