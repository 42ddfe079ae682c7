// Tests which failures of an agent on a bridge get advice. `engine/bridge-mistakes` has the real errors.
import { expect, test } from 'vitest';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import { withBridgeAdvice } from '../../../../src/host/checks/bridge-advice.ts';
import type { CheckRunner } from '../../../../src/host/checks/runner.ts';
import { adviceOf } from '../../../../src/views/index.ts';

async function adviceFor(target: CheckDefinition, output: string): Promise<string | undefined> {
  const failing: CheckRunner = { run: (report) => Promise.resolve(report({ status: 'critical', output })) };
  const runner = withBridgeAdvice(failing, target, { hostAddresses: () => ['192.0.2.1'] });
  let Output = '';
  await runner.run((result) => (Output = result.output), new AbortController().signal);
  const advice = adviceOf({ Type: Object.keys(target)[0]!, Output });
  expect(Output).toBe(advice === undefined ? output : `${output}\nHint: ${advice}`);
  return advice;
}

const refused = 'dial tcp 127.0.0.1:80: connect: connection refused';

test.each([
  [{ tcp: ':80' }, refused, 'localhost is its own container'],
  [{ http: 'http://[::1]/health' }, refused, '::1 is its own container'],
  [{ tcp: '192.0.2.1:80' }, 'dial tcp 192.0.2.1:80: connect: no route to host', 'firewall'],
  [{ tcp: 'host.docker.internal:80' }, 'dial tcp host.docker.internal:80: i/o timeout', 'firewall'],
])('the check %j with the error "%s" gets advice', async (target, output, expected) => {
  expect(await adviceFor(target, output)).toContain(expected);
});

test.each([
  [{ tcp: '192.0.2.1:80' }, 'dial tcp 192.0.2.1:80: connect: connection refused'],
  [{ tcp: '192.0.2.9:80' }, 'dial tcp 192.0.2.9:80: i/o timeout'],
  [{ http: 'http://192.0.2.1/' }, 'context deadline exceeded (Client.Timeout exceeded while awaiting headers)'],
  [{ http: 'http://localhost/' }, `HTTP GET http://localhost/: 500 Error Output: ${refused}\nHint: start it`],
  [{ http: 'http://localhost:81/' }, `${refused} (after a redirect to http://localhost/)`],
  [{ scriptArgs: ['curl'] }, refused],
])('the check %j with the output %j gets none', async (target, output) => {
  expect(await adviceFor(target, output)).toBeUndefined();
});
