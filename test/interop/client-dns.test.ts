// Replays recorded DNS queries against a Portolan client agent that has joined a Consul server. The test data is also
// registered through that client.
//
// The expected responses were recorded on a Consul server, so no client agent can match all of them. For example, the
// SOA, NS and `consul.service` responses contain the server's own name. A response that differs from the recording must
// match the response of a Consul client agent instead.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DnsRecording } from '../helpers/golden/dns-recording.ts';
import { dnsFixtures, type DnsReplay, replayDns } from '../helpers/golden/dns-replay.ts';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';

const binary = resolve(import.meta.dirname, '../../dist/portolan.js');
const ours = `${process.execPath} ${binary}`;
/** The timeout for all recordings on a busy machine (ms). Each one starts a server and a client. */
const replayTimeoutMs = 300_000;

/**
 * A catalog query that returns a node only after the server has written its own node metadata to the catalog. The
 * replay waits for this, because earlier responses would lack that metadata.
 */
const serverSynced = `/v1/catalog/nodes?filter=${encodeURIComponent('Node == "server-1" and "consul-network-segment" in Meta')}`;

// The `modes` fields mark cases that match the recording only on a server. They are removed so that all cases run.
const recordings = readdirSync(dnsFixtures).map(
  (file) =>
    JSON.parse(readFileSync(join(dnsFixtures, file), 'utf8'), (key, value: unknown) =>
      key === 'modes' ? undefined : value,
    ) as DnsRecording,
);

describeWith('a client agent of a Consul server', { consul: realConsul() }, ({ consul }) => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-client-dns-'));
  let asRecorded: DnsReplay;
  let asRealClient: DnsReplay | undefined;

  beforeAll(async () => {
    if (!existsSync(binary)) throw new Error(`${binary} is missing: run "npm run build" first`);
    const playedTo = (agent: string, folder: string, ...flags: readonly string[]): Promise<DnsReplay> =>
      replayDns(folder, ['--mode', 'client', '--peer', consul, '--agent', agent, ...flags]);

    const recorded = write(join(directory, 'recorded'), recordings);
    asRecorded = await playedTo(ours, recorded);
    const others = recordings
      .map((one) => ({ ...one, cases: one.cases.filter(({ id }) => asRecorded.failure(one.name, id) !== '') }))
      .filter(({ cases }) => cases.length > 0);
    if (others.length === 0) return;
    const real = write(join(directory, 'real'), others);
    // Record the Consul client's responses. Cases that cannot be recorded stay unchanged and fail below.
    await playedTo(consul, real, '--record');
    asRealClient = await playedTo(ours, real);
  }, replayTimeoutMs);

  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  for (const { name, cases } of recordings) {
    describe(name, () => {
      test.each(cases)('the response to $id matches the recording or that of a Consul client', ({ id }) => {
        const difference = asRecorded.failure(name, id);
        if (difference === '') return;
        expect(asRealClient?.failure(name, id), difference).toBe('');
      });
    });
  }
});

/** @returns the folder that holds the recordings. */
function write(folder: string, content: readonly DnsRecording[]): string {
  mkdirSync(folder);
  for (const recording of content) {
    const setup = [{ wait: { path: serverSynced, count: 1 } }, ...recording.setup];
    writeFileSync(join(folder, `${recording.name}.json`), JSON.stringify({ ...recording, setup }));
  }
  return folder;
}
