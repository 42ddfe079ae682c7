import { expect, test } from 'vitest';
import { encodeUserEvent } from '../../../../../src/base/codec/index.ts';
import { serverWithRules } from './server-with-rules.ts';

test('firing an event requires event:write on the name in its payload', async () => {
  const { call, Token } = await serverWithRules('event "deploy" { policy = "write" }');
  const fields = { ID: 'id', Payload: null, NodeFilter: '', ServiceFilter: '', TagFilter: '', Version: 1 };
  const fire = (Payload: Uint8Array) => call('Internal.EventFire', { Token, Name: 'deploy', Payload });

  await expect(fire(encodeUserEvent({ ...fields, Name: 'restart' }))).rejects.toThrow('Permission denied');
  await expect(fire(encodeUserEvent({ ...fields, Name: 'deploy' }))).resolves.toHaveProperty('Index');
  await expect(fire(new Uint8Array())).resolves.toHaveProperty('Index');
});
