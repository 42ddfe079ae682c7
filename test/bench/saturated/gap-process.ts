/**
 * `gap-process.ts RESOLVER NAME SCRIPT` runs on a host. It sends DNS queries at a fixed rate while it runs the script,
 * and prints the longest time between two answers as JSON.
 */
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import dnsPacket from 'dns-packet';
import { waitUntil } from '../../helpers/wait.ts';

export interface Gap {
  /** The Unix time of the last answer before the gap, in ms. */
  readonly startMs: number;
  readonly lengthMs: number;
  /** The number of responses without an address, such as SERVFAIL and NXDOMAIN. */
  readonly negativeResponses: number;
}

/** The time between two queries, in ms. It is the resolution of the result. */
const intervalMs = 50;
/** How long the queries continue once the new agent answers, in ms. It may fail some of them while it joins. */
const tailMs = 3000;
const answerMsMax = 120_000;

const [resolver, name, script] = process.argv.slice(2) as [string, string, string];
const answerTimes: number[] = [];
let negativeResponses = 0;
let queries = 0;

const socket = createSocket('udp4').on('message', (packet) => {
  if (dnsPacket.decode(packet).answers?.length) answerTimes.push(Date.now());
  else negativeResponses++;
});
const timer = setInterval(() => {
  const id = queries++ & 0xffff;
  socket.send(dnsPacket.encode({ type: 'query', id, questions: [{ type: 'A', name }] }), 53, resolver);
}, intervalMs);

async function untilNextAnswer(): Promise<void> {
  const before = answerTimes.length;
  await waitUntil(`an answer from ${resolver}`, () => answerTimes.length > before, answerMsMax);
}

await untilNextAnswer();
await promisify(execFile)('sh', ['-ec', script]);
await untilNextAnswer();
await sleep(tailMs);
await untilNextAnswer();
clearInterval(timer);
socket.close();

const gaps = answerTimes.slice(1).map((atMs, at) => ({ startMs: answerTimes[at]!, lengthMs: atMs - answerTimes[at]! }));
const longest = gaps.reduce((a, b) => (b.lengthMs > a.lengthMs ? b : a));
console.log(JSON.stringify({ ...longest, negativeResponses } satisfies Gap));
