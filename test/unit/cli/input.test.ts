// Tests command input from files and standard input, in the encodings that editors and shells produce.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type FakeResponse, type FakeAgent, fakeAgent, type Outcome, run } from '../../helpers/components/cli.ts';

let dir: string;
let agent: FakeAgent | undefined;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-input-'));
});
afterAll(() => rmSync(dir, { recursive: true }));
afterEach(() => agent?.close());

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(dir, name), content);
  return join(dir, name);
}

interface AgentFixture {
  readonly runCommand: (argv: readonly string[]) => Promise<Outcome>;
  readonly requests: FakeAgent['requests'];
}

async function withAgent(routes: Readonly<Record<string, FakeResponse>>): Promise<AgentFixture> {
  const started = await fakeAgent(routes);
  agent = started;
  return { runCommand: (argv) => started.run(argv), requests: started.requests };
}

const written: FakeResponse = { status: 200, text: 'true' };

describe('encodings', () => {
  const encodings: readonly (readonly [string, (text: string) => Buffer])[] = [
    ['a byte-order mark', (text) => Buffer.from(`\ufeff${text}`)],
    ['CR line endings', (text) => Buffer.from(text.replaceAll('\n', '\r'))],
    ['Windows line endings', (text) => Buffer.from(text.replaceAll('\n', '\r\n'))],
  ];

  test.each(encodings)('kv import accepts %s', async (_, encode) => {
    const path = file('kv.json', encode('[\n{"key": "ä", "flags": 0, "value": "YQ=="}\n]\n'));
    const { runCommand, requests } = await withAgent({ 'PUT /v1/kv/%C3%A4': written });
    expect(await runCommand(['kv', 'import', `@${path}`])).toMatchObject({ exit: 0, stdout: 'Imported: ä\n' });
    expect(requests[0]?.body).toBe('a');
  });

  test.each(encodings)('config write accepts %s', async (_, encode) => {
    const path = file('entry.json', encode('{\n"Kind": "service-defaults", "Name": "web"}\n'));
    const { runCommand } = await withAgent({ 'PUT /v1/config': written });
    expect(await runCommand(['config', 'write', path])).toMatchObject({ exit: 0 });
  });

  test.each(encodings)('a rules file may use %s', async (_, encode) => {
    const path = file('rules.hcl', encode('key "a" {\n  policy = "read"\n}\n'));
    const { runCommand, requests } = await withAgent({
      'PUT /v1/acl/policy': { json: { ID: '1', Name: 'a', Rules: '' } },
    });
    expect(await runCommand(['acl', 'policy', 'create', '-name=a', `-rules=@${path}`])).toMatchObject({
      exit: 0,
      stderr: '',
    });
    expect((JSON.parse(requests[0]!.body) as { Rules: string }).Rules).toMatch(/^key "a"/);
  });

  test.each(encodings)('a token file may use %s', async (_, encode) => {
    const path = file('token', encode('secret\n'));
    const { runCommand, requests } = await withAgent({ 'GET /v1/status/leader': { json: '' } });
    await runCommand(['kv', 'get', `-token-file=${path}`, 'x']);
    expect(requests[0]?.headers['x-consul-token']).toBe('secret');
  });

  describe.each([
    ['Latin-1', Buffer.from('"bär"', 'latin1')],
    ['UTF-16', Buffer.from('\ufeff"a"', 'utf16le')],
    ['UTF-16 without a byte-order mark', Buffer.from('"a"', 'utf16le')],
  ])('a file in %s', (_, bytes) => {
    test.each([
      'acl policy create -name=a -rules=@FILE',
      'config write FILE',
      'kv import @FILE',
      'kv get -token-file=FILE a',
      'intention create -file FILE',
      'connect ca set-config -config-file=FILE',
      'services register FILE',
      'validate FILE',
    ])('is refused with its name by %s', async (words) => {
      const path = file('input.json', bytes);
      expect(await run(words.split(' ').map((word) => word.replace('FILE', path)))).toMatchObject({
        exit: 1,
        stderr: expect.stringContaining(`${path}: the text is not UTF-8. Save it as UTF-8`) as string,
      });
    });
  });
});

describe('trailing data', () => {
  const entry = '{"Kind": "service-defaults", "Name": "web"}\n{"Kind": "service-defaults", "Name": "db"}\n';

  test.each([
    [['config', 'write'], entry],
    [['connect', 'ca', 'set-config', '-config-file'], '{"Provider": "consul"}, "Config": {}}'],
    [['intention', 'create', '-file'], '{"SourceName": "a", "DestinationName": "b"}}'],
  ])('%s rejects data after the first JSON value and writes nothing', async (argv, text) => {
    const { runCommand, requests } = await withAgent({});
    expect(await runCommand([...argv, file('two.json', text)])).toMatchObject({
      exit: 1,
      stderr: expect.stringMatching(/after top-level value \(line \d, column \d+\)/) as string,
    });
    expect(requests).toEqual([]);
  });
});

test('the field names of an intention are case-insensitive', async () => {
  const path = file('lower.json', '{"sourcename": "web", "destinationname": "db", "action": "allow"}');
  const { runCommand, requests } = await withAgent({ 'POST /v1/connect/intentions': { json: { ID: '1' } } });
  expect(await runCommand(['intention', 'create', '-file', path])).toMatchObject({
    stdout: 'Created: web => db (allow)\n',
  });
  expect(JSON.parse(requests[0]!.body)).toMatchObject({ SourceName: 'web', DestinationName: 'db', Action: 'allow' });
});

test.each([
  ['kind: service-defaults\nname: web\n', 'the input is YAML; expected HCL or JSON'],
  ['apiVersion: consul.hashicorp.com/v1alpha1\nkind: ServiceDefaults\n', 'the input is a Kubernetes resource'],
])(
  'config write rejects the input %j, which is not HCL or JSON, with an error that names its format',
  async (text, message) => {
    expect((await run(['config', 'write', '-'], { stdin: text })).stderr).toContain(message);
  },
);

test('an unknown resource in ACL rules causes a warning', async () => {
  const { runCommand } = await withAgent({ 'PUT /v1/acl/policy': { json: { ID: '1', Name: 'a', Rules: '' } } });
  const rules = 'services "web" { policy = "write" }\nKey_Prefix "" { policy = "read" }';
  expect(await runCommand(['acl', 'policy', 'create', '-name=a', `-rules=${rules}`])).toMatchObject({
    exit: 0,
    stderr: 'Warning: "services" is not an ACL resource, so that rule has no effect. Did you mean "service"?\n',
  });
});
