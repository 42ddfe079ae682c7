// Replays DNS queries recorded from Consul against dist/portolan.js, over UDP and TCP.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { DnsRecording } from '../helpers/golden/dns-recording.ts';
import { dnsFixtures, type DnsReplay, replayDns } from '../helpers/golden/dns-replay.ts';

const binary = resolve(import.meta.dirname, '../../dist/portolan.js');
/** The timeout for all recordings together, in ms. Each recording starts its own agent. */
const replayTimeoutMs = 300_000;
/** The recorded 400 ms would expire when a busy machine delays the agent or a scripted recursor. */
const override = JSON.stringify({ dns_config: { recursor_timeout: '5s' } });

const recordings = readdirSync(dnsFixtures).map(
  (file) => JSON.parse(readFileSync(join(dnsFixtures, file), 'utf8')) as DnsRecording,
);

let replay: DnsReplay;

beforeAll(async () => {
  if (!existsSync(binary)) throw new Error(`${binary} is missing: run "npm run build" first`);
  replay = await replayDns(dnsFixtures, ['--agent', `${process.execPath} ${binary}`, '--override', override]);
}, replayTimeoutMs);

for (const { name, cases } of recordings) {
  describe(`DNS recording ${name}`, () => {
    test.each(cases)('the response to $id matches the recording', ({ id }) => {
      expect(replay.failure(name, id)).toBe('');
    });
  });
}
