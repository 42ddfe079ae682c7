import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FakeHosts } from './fake-hosts.ts';

const [a, c, d] = ['10.0.0.11', '10.0.0.13', '10.0.0.14'] as const;
const byteOrderMark = '\uFEFF';

describe.skipIf(process.platform !== 'linux')('the files of cluster.sh', { timeout: 60_000 }, () => {
  let fake: FakeHosts;
  beforeEach(() => {
    fake = new FakeHosts();
    fake.addCluster({ [a]: 'server', [d]: 'host' });
  });
  afterEach(() => fake.close());

  test.each([
    ['comments and blank lines', `# Frankfurt\n\n  ${a}\tserver # the first\n#10.0.0.12 server\n${d} host#old\n`],
    ['CRLF', `${a} server\r\n\r\n${d} host\r\n`],
    ['a byte order mark', `${byteOrderMark}${a} server\n${d} host`],
    ['a remark without #', `${a} server rack 4\n${d} host\n`],
    ['a repeated line', `${a} server\n${d} host\n${a} server\n`],
  ])('the list of hosts may have %s', async (_, text) => {
    fake.write('cluster/hosts', text);
    await fake.succeeds('upgrade');
    expect(fake.calls(/ compose up /).map((line) => line.split(' ')[0])).toEqual([a, d]);
  });

  test('adding and retiring a host keeps the comments, also without a final line break', async () => {
    fake.write('cluster/hosts', `${byteOrderMark}# Frankfurt\r\n${d} host # old\r\n\r\n${a} server # the first`);
    fake.addHost(c);
    await fake.succeeds(`add ${c}`);
    await fake.succeeds(`retire ${d}`);
    expect(fake.read('cluster/hosts')).toBe(`# Frankfurt\n\n${a} server # the first\n${c} host\n`);
  });

  test('a list with only comments has no hosts', async () => {
    fake.write('cluster/hosts', '# Nothing yet\n');
    await fake.fails('upgrade', 'lists no hosts');
    await fake.succeeds(`setup ${a}`);
  });

  test.each([
    [`${c} ${d} server`, `${d}.secret does not exist`],
    [`${c},server`, 'hosts: line 2 is not of the form'],
    ['-oProxyCommand host', 'hosts: line 2 is not of the form'],
    [`${a} host`, `hosts: line 2 gives ${a} a second secret`],
    [d, `does not name the secret of ${d}`],
    [`${d} Host`, 'Host.secret does not exist'],
  ])('the line "%s" is refused before any change', async (line, message) => {
    fake.write('cluster/hosts', `${a} server\n${line}\n`);
    await fake.fails('upgrade', message);
    expect(fake.calls(/ compose up /)).toEqual([]);
  });

  test.each(['hosts', 'agent.env'])('the file %s is refused in UTF-16', async (name) => {
    writeFileSync(join(fake.root, 'cluster', name), `${byteOrderMark}${a} server\r\n`, 'utf16le');
    await fake.fails('upgrade', `${name} is not plain text`);
  });

  test('tokens, secrets and settings may have CRLF and a byte order mark', async () => {
    for (const file of ['admin.token', 'viewer.token', 'host.secret']) {
      fake.write(`cluster/secrets/${file}`, `${byteOrderMark}${file}\r\n`);
    }
    fake.write('cluster/hosts', `${a} server\n`);
    fake.write('cluster/agent.env', `${byteOrderMark}FIRST=1\r\n`);
    fake.write(`cluster/${d}.env`, `${byteOrderMark}SECOND=2\r\n`);
    for (const command of [`add ${d}`, `upgrade ${d}`, 'backup file']) await fake.succeeds(command);
    expect(fake.read(`${d}/home/agent/.env`)).toBe('FIRST=1\nSECOND=2\n');
    expect(fake.read(`${d}/home/agent/cluster.secret`)).toBe('host.secret\n');
    expect(fake.read('calls')).not.toMatch(/[\r\uFEFF]/);
  });
});
