// An RPC request for an event contains the event name twice: in the request and in the payload. Agents deliver the
// event under the name in the payload.
import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { encodeUserEvent } from '../../../src/base/codec/index.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { createTokenWithRules, manage } from '../../helpers/agents/acl.ts';
import { connectRpc } from '../support/rpc.ts';

test('an RPC client cannot fire an event whose payload has a name that its token may not write', async () => {
  const agent = await startAclAgent('agent');
  onTestFinished(() => agent.close());
  const rpc = connectRpc(agent);
  onTestFinished(() => rpc.close());
  const { secret } = await createTokenWithRules(agent, 'event "deploy" { policy = "write" }');
  const fire = (nameInPayload: string): Promise<unknown> => {
    const filters = { NodeFilter: '', ServiceFilter: '', TagFilter: '' };
    const Payload = encodeUserEvent({ ID: randomUUID(), Name: nameInPayload, Payload: null, Version: 1, ...filters });
    return rpc.call('Internal.EventFire', { Token: secret, Name: 'deploy', Payload });
  };

  await expect(fire('restart')).rejects.toThrow('Permission denied');
  await fire('deploy');
  const events = await waitUntil('an event', async () => {
    const list = await manage<unknown[]>(agent, 'GET', '/v1/event/list');
    return list.length > 0 && list;
  });
  expect(events).toMatchObject([{ Name: 'deploy' }]);
});
