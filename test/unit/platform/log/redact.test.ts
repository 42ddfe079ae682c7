import { array, assert, constantFrom, property } from 'fast-check';
import { describe, expect, test } from 'vitest';
import { logValueLengthMax } from '../../../../src/platform/log/field-sanitization.ts';
import { createLogger } from '../../../../src/platform/log/logger.ts';
import { redactPublishedText, withoutSecrets } from '../../../../src/base/lib/index.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

/** Creates loggers that record their lines in both formats, on stdout and for a monitor client. */
function open(secrets: readonly string[] = []) {
  const lines: string[] = [];
  const loggers = [true, false].map((json) => {
    const log = createLogger({
      level: 'info',
      json,
      color: false,
      clock: new VirtualClock(),
      stdout: { write: (text) => lines.push(text) },
      defer: (deliver) => deliver(),
    });
    log.hide(() => secrets);
    log.subscribe({ level: 'trace', json: !json }, (line) => lines.push(line));
    return log.logger;
  });
  const write = (message: string, fields?: Readonly<Record<string, unknown>>): string => {
    lines.length = 0;
    for (const logger of loggers) logger.info(message, fields);
    expect(lines).toHaveLength(4);
    return lines.join('');
  };
  return { write };
}

describe('redaction', () => {
  test.each([
    ['a token in a URL', 'PUT /v1/kv/a?token=s3cret&raw', undefined],
    ['a token in a URL with a capitalized parameter name', 'x', { url: '/v1/agent/monitor?Token=s3cret' }],
    ['a password in a URL', 'x', { error: 'Post "https://user:s3cret@127.0.0.1/": refused' }],
    ['a password that contains @', 'x', { url: 'http://me@example.com:a@s3cret@127.0.0.1/' }],
    [
      'the secret key of a cloud auto-join string',
      'joining',
      { lan_addresses: ['provider=aws secret_access_key=s3cret tag_key=a'] },
    ],
    [
      'the quoted secret key of a cloud auto-join string',
      'joining',
      { lan_addresses: ['provider=aws secret_access_key="my s3cret"'] },
    ],
    [
      'the secret key of a cloud auto-join string in a URL path',
      'x',
      { url: '/v1/agent/join/provider=aws%20secret_access_key%3Ds3cret' },
    ],
    ['a password that contains a slash', 'x', { url: 'postgres://app:s3cret/9xQ@db/x' }],
    ['an API key in a URL', 'x', { url: '/status?next=/a?api_key=s3cret' }],
    ['a passphrase on a command line', 'x', { script: 'tool passphrase=s3cret' }],
    ['a password under a short name', 'x', { script: 'db_pass=s3cret tool' }],
    ['an API key in a quoted body', 'cannot read {"name":"a","apiKey":"s3cret"}', undefined],
    ['a token in the path of the legacy ACL API', 'x', { url: '/v1/acl/info/s3cret' }],
    ['a token in place of an accessor', 'x', { url: '/v1/acl/token/s3cret/clone?dc=a' }],
    ['a token on a command line', 'x', { script: 'consul kv get --token=s3cret -http-addr=x a' }],
    ['a token after its flag', 'x', { script: 'consul kv get -token s3cret-0001 a' }],
    ['a token in an X-Consul-Token header', 'x', { script: "curl -H 'X-Consul-Token: s3cret' http://127.0.0.1" }],
    ['a token in an Authorization header', 'x', { error: new Error('refused (Authorization: Bearer s3cret)') }],
    ['a token that starts with digits in a header', 'X-Consul-Token: 1234-s3cret', undefined],
    ['a token in a record', 'x', { request: { Name: 'a', Token: 's3cret' } }],
    ['a token in a quoted body', 'cannot read {"SecretID": "s3cret"}', undefined],
  ])('a log line never contains %s', (_, message, fields) => {
    const line = open().write(message, fields);
    expect(line).not.toContain('s3cret');
    expect(line).toContain('<hidden>');
  });

  test('a log line never contains a secret of the agent in any position', () => {
    const secret = 'c2VjcmV0"\\ko=';
    expect(open([secret]).write(`peer said ${secret}`, { a: { b: [secret] } })).not.toContain('ko=');
  });
});

test.each([
  ["Updated agent's ACL token", { token: 'default' }],
  ['set -token or CONSUL_HTTP_TOKEN to use another token', { method: 'GET', url: '/v1/acl/token/self' }],
  ['joining provider=aws tag_key=role', { key: 'app/color' }],
  ['cannot reach http://127.0.0.1:8500/a@b', undefined],
])('%s is not redacted', (message, fields) => {
  expect(open(['short']).write(message, fields)).not.toContain('hidden');
});

test('a URL password is still hidden if the length limit cuts the line in the middle of it', () => {
  const padding = 'x'.repeat(logValueLengthMax - 20);
  expect(open().write(`${padding} http://u:s3cret${'y'.repeat(100)}@host`)).not.toContain('s3cret');
});

// If a redaction pattern took quadratic time, each of these inputs would take minutes and exceed the test timeout.
test.each([
  'token',
  'a',
  '-',
  ' -token',
  ' ',
  '\\',
  '"secret',
  'secret',
  '://a:',
  ':',
  'authorization ',
  'token="',
  'a=',
  '"a',
  '://:1?',
  '@',
])('redaction of a megabyte of %j finishes', { tags: 'release' }, (unit) => {
  const repeated = unit.repeat(1_000_000 / unit.length);
  for (const prefix of ['', '"', ' -', ' -token ', '://', 'authorization:']) {
    expect(withoutSecrets(`?token=s3cret ${prefix}${repeated}`, [])).toMatch(/^\?token=<hidden> /);
  }
});

test.each(['exec: "', 'exec: "a b": stat ', '\\"', 'executable file `', ': ', '/v1/acl/token/'])(
  'redaction of a published megabyte of %j finishes',
  { tags: 'release' },
  (unit) => {
    const repeated = unit.repeat(1_000_000 / unit.length);
    for (const prefix of ['', 'exec: "', 'exec: "a b": stat ', 'executable file `']) {
      expect(redactPublishedText(`?token=s3cret ${prefix}${repeated}`)).toMatch(/^\?token=<hidden> /);
    }
  },
);

test(
  'a line is still written to every output, whatever quotes, escapes and secret markers its text contains',
  { tags: 'ci' },
  async () => {
    const word = constantFrom(
      'token=',
      'secret_key="',
      'n',
      '"',
      '\\',
      '\n',
      ' ',
      '://a:',
      '@',
      'Bearer ',
      'x1',
      '"Token":',
      '"password":',
      '-token ',
    );
    const text = array(word, { maxLength: 12 }).map((words) => words.join(''));
    await assert(
      property(text, text, text, (message, field, secret) => {
        const lines = open([secret.padEnd(8, 'n')]).write(message, { field });
        expect(lines).toContain('agent');
      }),
      { numRuns: 300 },
    );
  },
);

test('the status of a component whose name suggests a secret is kept, but only as a whole value', () => {
  const status = '{"db":"up","auth":"connection refused"} token-service=unreachable';
  expect(redactPublishedText(status)).toBe(status);
  expect(redactPublishedText('{"auth":"down2earth"} password=up-s3cret')).toBe('{"auth":"<hidden>"} password=<hidden>');
});
