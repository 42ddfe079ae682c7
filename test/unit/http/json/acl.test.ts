import { expect, test } from 'vitest';
import { roleBody, tokenBody } from '../../../../src/http/json/acl-body.ts';
import { roleView, tokenView } from '../../../../src/http/json/acl-view.ts';
import { decodeBody } from '../../../../src/http/json/decode.ts';
import { emptyRole, emptyToken } from '../../../../src/base/model/index.ts';

test('templated policies of tokens and roles survive decoding and encoding', () => {
  const TemplatedPolicies = [
    { TemplateName: 'builtin/service', TemplateVariables: { name: 'web' }, Datacenters: ['dc1'] },
    { TemplateID: '00000000-0000-0000-0000-000000000005', TemplateName: 'builtin/dns' },
  ];
  const body = Buffer.from(JSON.stringify({ Description: 'd', TemplatedPolicies }));
  expect(tokenView({ ...emptyToken, ...decodeBody(body, tokenBody) })).toMatchObject({ TemplatedPolicies });
  expect(roleView({ ...emptyRole, ...decodeBody(body, roleBody) })).toMatchObject({ TemplatedPolicies });
  expect(tokenView(emptyToken)['TemplatedPolicies']).toBeUndefined();
});
