/** Checks the exit code of a server that a signal stops. */
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';

test.for([
  ['', {}, 1],
  ['unless-configured', {}, 0],
  ['unless-configured', { leave_on_terminate: false }, 1],
  ['always', { leave_on_terminate: false }, 0],
] as const)('with PORTOLAN_EXIT_ZERO_ON_STOP=%s and %j, SIGTERM gives the code %i', async ([value, config, code]) => {
  const server = await TestAgent.start({ config, env: { PORTOLAN_EXIT_ZERO_ON_STOP: value } });
  onTestFinished(() => server.close());
  expect(await server.stop('SIGTERM')).toBe(code);
  expect(server.log).toContain('Graceful shutdown disabled');
});
