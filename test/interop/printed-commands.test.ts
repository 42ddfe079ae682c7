// Runs printed commands with awkward names in real shells, and with the real docker, dig and curl against servers of
// the test. It requires those programs, zsh and fish.
import { execFile, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { commandLine } from '../../src/base/lib/index.ts';
import { curlCommand, digCommand, logsCommand } from '../../src/views/index.ts';
import { awkwardNames } from '../helpers/printed-commands.ts';

/** In CI, a missing program fails the test instead of skipping it. */
const isMissing = (program: string): boolean =>
  process.env['CI'] !== 'true' && spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0;

async function run(shell: string, script: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { env: { PATH: process.env['PATH'], LANG: 'C.UTF-8', ...env } };
  return (await promisify(execFile)(shell, ['-c', script], options)).stdout;
}

/** Starts a server that responds to every request with 404, and records its URL. */
async function recordRequests(): Promise<{ readonly address: string; readonly urls: URL[] }> {
  const urls: URL[] = [];
  const server = createServer((request, response) => {
    urls.push(new URL(request.url!, 'http://server'));
    response.writeHead(404).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, urls };
}

const queryTarget = { host: '127.0.0.1', dnsPort: 0, domain: 'consul', http: '' };

describe.for(['bash', 'zsh', 'fish'])('%s', (shell) => {
  test.skipIf(isMissing(shell))('passes each name as one word', async () => {
    // fish has no `$'...'`, and rejects a command with an unprintable character.
    const names = (await awkwardNames(300)).filter((name) => shell !== 'fish' || !/[\p{Cc}\p{Cf}]/u.test(name));
    const script = names.map((name) => commandLine(String.raw`printf '%s\037'`, {}, [name])).join('\n');
    const expected = names.flatMap((name) => (name.startsWith('-') ? ['--', name] : [name]));
    expect((await run(shell, script)).split('\u001f').slice(0, -1)).toEqual(expected);
  });
});

test.skipIf(isMissing('docker'))('docker asks its daemon for the container with that name', async () => {
  const { address, urls } = await recordRequests();
  // Docker removes the white space around a name.
  const names = (await awkwardNames(15)).filter((name) => name === name.trim());
  const script = names.map((name) => `${logsCommand(name)} || true`).join('\n');
  await run('bash', script, { DOCKER_HOST: `tcp://${address}`, DOCKER_API_VERSION: '1.43' });
  const asked = urls.flatMap(({ pathname }) => /\/containers\/(.*)\/json$/.exec(pathname)?.[1] ?? []);
  expect(asked.map(decodeURIComponent)).toEqual(names);
});

test.skipIf(isMissing('curl'))('curl asks for the service and the datacenter with that name', async () => {
  const { address: http, urls } = await recordRequests();
  const names = await awkwardNames(15);
  await run('bash', names.map((name) => curlCommand(name, { ...queryTarget, http, datacenter: name })).join('\n'));
  expect(urls.map(({ pathname, searchParams }) => [decodeURIComponent(pathname), searchParams.get('dc')])).toEqual(
    names.map((name) => [`/v1/health/service/${name}`, name]),
  );
});

test.skipIf(isMissing('dig'))('dig asks for the SRV records of a name that looks like an option', async () => {
  const socket = createSocket('udp4');
  // The query becomes its own response.
  socket.on('message', (query, { port, address }) => socket.send(query.fill(0x80, 2, 3), port, address));
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void socket.close());
  for (const name of ['web', '-h', '-f', '--']) {
    const output = await run('bash', digCommand(name, { ...queryTarget, dnsPort: socket.address().port })!);
    expect(output.match(/^;\S+\s+IN\s+\w+$/gm)?.map((line) => line.split(/\s+/))).toEqual([
      [`;${name}.service.consul.`, 'IN', 'SRV'],
    ]);
  }
});
