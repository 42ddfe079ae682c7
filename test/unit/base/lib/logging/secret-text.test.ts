import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { redactPublishedText, redactUrls } from '../../../../../src/base/lib/index.ts';
import { sizeOf } from '../../../../helpers/settings.ts';
import { generatedText, textsWithSecret } from './generated-texts.ts';

test.each([
  String.raw`{"error":"cannot reach redis:\/\/:SECRET@cache:6379"}`,
  String.raw`body: {"url":"redis:\/\/:SECRET@cache","status":"up","owner":"a@b"}`,
  String.raw`{"url":"jdbc:x?password\u003dSECRET","n":"\u00e9"}`,
  String.raw`{"pass\u0077ord":"SECRET"}`,
  '{"spring.datasource.password":"SECRET"}',
  '{"headers":{"Authorization":["SECRET"],"Accept":["*/*"]}}',
  '{"DB_PASSWORD":{"value":"SECRET","status":"rotated"},"db":"orders"}',
  '{"credentials":{"db":["SECRET',
  '[{"name":"DB_PASSWORD","value":"SECRET"},{"name":"DB_HOST","value":"db"}]',
  "{'password': 'SECRET', 'db': 'orders'}",
  'api.key=SECRET region=eu',
  '{"error":"open app:SECRET@tcp(db:3306)/shop: connection refused"}',
  'Command failed: mysqladmin ping -h db -uroot -pSECRET --silent',
  '{"auth":{"details":{"login":"SECRET"}}}',
])('only the secret of %s is hidden', (template) => {
  expect(redactPublishedText(template.replace('SECRET', 'hunter-two'))).toBe(template.replace('SECRET', '<hidden>'));
});

test.each([
  'Token abc',
  'Bearer abc',
  'NTLM TlRMTVNTUAAB==',
  'Digest username="app", realm="a, b", response="6629fae4"',
  'AWS4-HMAC-SHA256 Credential=AKIA/20260101/s3, SignedHeaders=host;x-amz-date, Signature=fe5f80f7',
])('the header "Authorization: %s" is hidden, and the cause after it is kept', (value) => {
  for (const after of ['\r\n< HTTP/1.1 401', ' was refused', ' db=up']) {
    expect(redactPublishedText(`> Authorization: ${value}${after}`)).toBe(`> Authorization: <hidden>${after}`);
  }
});

test.each([
  'token="password":"SECRET',
  '"auth":"token="password":"SECRET',
  'Authorization: password=""Bearer SECRET',
  'ftp://\\\\SECRET@host',
])('the secret of the malformed text %s is hidden in nested JSON, which stays valid', (template) => {
  const nested = JSON.stringify([JSON.stringify({ body: template.replace('SECRET', 's3cret-01') })]);
  const [document] = JSON.parse(redactPublishedText(nested)) as [string];
  expect(JSON.parse(document)).toEqual({ body: expect.not.stringContaining('s3cret') });
});

test('a state after an escaped line break is kept if an earlier value covers the name of a header', () => {
  const text = JSON.stringify(['password=s3cret\nAuthorization: s3cret\ndb=up']);
  expect(redactPublishedText(text)).toBe(JSON.stringify(['password=<hidden> <hidden>\ndb=up']));
});

test('a numeric password is hidden, and the JSON stays valid', () => {
  expect(redactPublishedText('{"password":123456,"tokens":12000}')).toBe('{"password":<hidden>,"tokens":12000}');
});

test.each([
  '{"auth":{"status":"UP","details":{"error":"cannot reach ldap:389","latency":"5 ms","sessions":"12000"}}}',
  '{"entries":{"auth":{"duration":"00:00:00.0120","status":"Healthy","tags":["ready"]}}}',
  '{"auth:responseTime":[{"observedValue":250,"status":"pass","time":"2026-01-17T03:36:48Z"}]}',
  '{"token.store":"ready","password check":"pass","http://auth:8080/health":"503 Service Unavailable"}',
  "{'auth': 'sealed', 'token': 'ready'}",
  'invalid token: signature is wrong',
  'dial tcp authorization:8080 refused',
  'key_file: "/etc/key.pem" does not exist',
  'tokens.active=12000 auth.status=sealed',
  '{"auth":{"msg":"bind failed","err":"no route","detail":"ldap:389 refused","exception":"java.net.ConnectException"}}',
  'a dependency has failed (auth.example.com=unreachable).',
  'cat: /run/secrets/api-key: Permission denied',
])('%s is kept', (text) => {
  expect(redactPublishedText(text)).toBe(text);
});

test('the password of a URL with escaped slashes is also hidden in the output of other checks', () => {
  const body = String.raw`Output: {"a":"redis:\/\/:SECRET@cache","b":"http:\/\/wiki:80\/a@b","c":"a@b"}`;
  expect(redactUrls(body)).toBe(body.replace('SECRET', 'xxxxx'));
});

test.each(textsWithSecret)('the secret of %s is hidden as text and in JSON', (template) => {
  const text = template.replaceAll('SECRET', 's3cret-0001');
  expect(redactPublishedText(text)).not.toContain('s3cret');
  expect(JSON.parse(redactPublishedText(JSON.stringify([text])))).toEqual([expect.not.stringContaining('s3cret')]);
});

test('generated texts lose every secret', { tags: 'ci' }, async () => {
  await fc.assert(
    fc.property(generatedText, ({ text, secrets }) => {
      const redacted = redactPublishedText(text);
      expect(secrets.filter((secret) => redacted.includes(secret))).toEqual([]);
    }),
    { numRuns: sizeOf({ quick: 500, soak: 20_000 }) },
  );
});

test('generated texts keep their states and counts', { tags: 'ci' }, async () => {
  // A value may contain a backslash, so it also covers what follows an escaped line break or `\u0022`.
  const withClearEnds = generatedText.filter(({ text }) => !/[\w=]\\+(?:[nr]|u0022)|"\\+[nr]\w/.test(text));
  await fc.assert(
    fc.property(withClearEnds, ({ text, states }) => {
      const redacted = redactPublishedText(text);
      expect(states.filter((state) => !redacted.includes(state))).toEqual([]);
    }),
    { numRuns: sizeOf({ quick: 500, soak: 20_000 }) },
  );
});

// With quadratic time, each of these inputs would take minutes and exceed the test timeout.
test.each([
  '{"token":[',
  "token:['",
  'a.',
  'Cookie: a=b;',
  'authorization=',
  'token:[up;',
  'authorization: a b="',
  ':\\/\\/@',
  '\\u005c',
  '"a.key":',
])('redaction of a long repetition of %j finishes', { tags: 'ci' }, (unit) => {
  const repeated = unit.repeat(300_000 / unit.length);
  for (const text of [repeated, JSON.stringify({ [repeated]: repeated })])
    expect(redactPublishedText(`?token=s3cret ${text}`)).toMatch(/^\?token=<hidden> /);
});
