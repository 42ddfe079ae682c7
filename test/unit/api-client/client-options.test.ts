// Tests the precedence of flags, environment variables and defaults.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ClientFlags, type ClientOptions, resolveClientOptions } from '../../../src/api-client/index.ts';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-options-'));
  writeFileSync(join(dir, 'token'), 'from-file\n');
  writeFileSync(join(dir, 'empty'), ' \n');
  writeFileSync(join(dir, 'pem'), 'PEM');
});
afterAll(() => rmSync(dir, { recursive: true }));

const cases: readonly [string, NodeJS.ProcessEnv, ClientFlags, Partial<ClientOptions>][] = [
  [
    'the defaults apply when nothing is set',
    {},
    {},
    { scheme: 'http', address: '127.0.0.1:8500', unix: false, token: '' },
  ],
  [
    'environment variables override the defaults',
    { CONSUL_HTTP_ADDR: '10.0.0.1:1', CONSUL_HTTP_TOKEN: 't' },
    {},
    { address: '10.0.0.1:1', token: 't' },
  ],
  ['a flag overrides the environment', { CONSUL_HTTP_ADDR: 'a:1' }, { httpAddr: 'b:2' }, { address: 'b:2' }],
  [
    'a PORTOLAN_ variable overrides the CONSUL_ variable',
    { CONSUL_HTTP_ADDR: 'a:1', PORTOLAN_HTTP_ADDR: 'b:2' },
    {},
    { address: 'b:2' },
  ],
  ['an empty variable counts as unset', { CONSUL_HTTP_ADDR: 'a:1', PORTOLAN_HTTP_ADDR: '' }, {}, { address: 'a:1' }],
  ['an https:// address enables TLS', {}, { httpAddr: 'https://h:1/' }, { scheme: 'https', address: 'h:1' }],
  [
    'an http:// address does not override HTTP_SSL',
    { CONSUL_HTTP_SSL: '1' },
    { httpAddr: 'http://h:1' },
    { scheme: 'https' },
  ],
  [
    'a unix:// address selects a socket',
    {},
    { httpAddr: 'unix:///run/p.sock' },
    { unix: true, address: '/run/p.sock' },
  ],
  [
    'the namespace and datacenter are read',
    { CONSUL_NAMESPACE: 'n' },
    { datacenter: 'd' },
    { namespace: 'n', datacenter: 'd' },
  ],
  ['basic authentication is read', { CONSUL_HTTP_AUTH: 'u:p' }, {}, { auth: 'u:p' }],
];

describe('client options', () => {
  test.each(cases)('options are resolved by precedence: %s', (_, env, flags, expected) => {
    expect(resolveClientOptions(env, flags)).toMatchObject(expected);
  });

  test('a non-empty token file overrides every other token source', () => {
    const token = (env: NodeJS.ProcessEnv, flags: ClientFlags): string => resolveClientOptions(env, flags).token;
    expect(token({}, { token: 'flag', tokenFile: join(dir, 'token') })).toBe('from-file');
    expect(token({ CONSUL_HTTP_TOKEN_FILE: join(dir, 'token') }, { token: 'flag' })).toBe('from-file');
    expect(token({}, { token: 'flag', tokenFile: join(dir, 'empty') })).toBe('flag');
    expect(() => token({}, { tokenFile: '/nonexistent' })).toThrow(
      'Error loading token file: open /nonexistent: no such file or directory',
    );
  });

  test('an empty token file causes a warning unless another token is set', () => {
    const tokenFile = join(dir, 'empty');
    expect(resolveClientOptions({}, { tokenFile }).warning).toContain(`the token file ${tokenFile} is empty`);
    expect(resolveClientOptions({}, { tokenFile, token: 'flag' }).warning).toBeUndefined();
  });

  test('the carriage returns of an environment file saved on Windows are ignored', () => {
    const env = {
      PORTOLAN_HTTP_ADDR: '\r',
      CONSUL_HTTP_ADDR: 'a:1\r',
      CONSUL_HTTP_TOKEN: 'secret\r',
      CONSUL_HTTP_SSL: 'true\r',
      CONSUL_CACERT: `${join(dir, 'pem')}\r`,
    };
    const expected = { address: 'a:1', token: 'secret' };
    expect(resolveClientOptions(env)).toMatchObject({ ...expected, scheme: 'https', tls: { ca: ['PEM'] } });
    expect(resolveClientOptions({}, { httpAddr: ' a:1\r', token: 'secret\r\n' })).toMatchObject(expected);
  });

  test('a line break inside the address or token is an error that names the setting', () => {
    expect(() => resolveClientOptions({}, { httpAddr: 'a\r:1' })).toThrow('check -http-addr or CONSUL_HTTP_ADDR');
    expect(() => resolveClientOptions({}, { token: 'a\nb' })).toThrow(
      '-token or CONSUL_HTTP_TOKEN contains a line break',
    );
  });

  test('certificates are read from files or a folder', () => {
    const pem = join(dir, 'pem');
    expect(
      resolveClientOptions({ CONSUL_HTTP_SSL_VERIFY: 'false' }, { caFile: pem, clientCert: pem, clientKey: pem }).tls,
    ).toEqual({ ca: ['PEM'], cert: 'PEM', key: 'PEM', serverName: undefined, verify: false });
    expect(resolveClientOptions({ CONSUL_CAPATH: dir }).tls.ca).toHaveLength(3);
    expect(() => resolveClientOptions({}, { clientCert: pem })).toThrow('both client cert and client key');
  });

  test.each([
    ['Unknown protocol scheme: ftp', {}, { httpAddr: 'ftp://x' }],
    ['CONSUL_HTTP_SSL: "maybe" is not a boolean', { CONSUL_HTTP_SSL: 'maybe' }, {}],
  ] as const)('invalid options are rejected: %s', (message, env, flags) => {
    expect(() => resolveClientOptions(env, flags)).toThrow(message);
  });
});
