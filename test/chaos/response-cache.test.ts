// A differential test of the response cache: any stream of requests must get the same bytes from a caching server and a
// non-caching server while the state changes. PORTOLAN_STREAMS sets the number of streams, and PORTOLAN_SEED repeats a
// run.
import { setImmediate as turn } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { countFrom } from '../helpers/settings.ts';
import { FuzzRandom, fuzzSeed } from '../helpers/fuzz/fuzz.ts';
import {
  anyStream,
  type ClientStream,
  MemorySocket,
  wellFormedStream,
  blockingStream,
} from './support/http-streams.ts';
import { type TestServer, World } from './support/http-world.ts';

const streams = countFrom('PORTOLAN_STREAMS', 4_000);
/** The number of concurrent streams, each on its own connection. */
const concurrency = 400;
/** The test timeout (ms). */
const limitMs = 60_000 + streams * 20;
/** The servers are considered idle after this many event loop iterations without activity. */
const idleIterations = 3;

const world = new World();
let caching: TestServer;
let nonCaching: TestServer;

beforeAll(async () => {
  await world.start();
  caching = await world.open(true);
  nonCaching = await world.open(false);
});
afterAll(() => world.stop());

async function settled(): Promise<void> {
  let before: number;
  do {
    before = MemorySocket.activity;
    for (let turns = 0; turns < idleIterations; turns++) await turn();
  } while (MemorySocket.activity !== before);
}

/** The non-caching server's response to a request that is sent alone. */
interface ExpectedResponse {
  readonly text: string;
  /** Whether the server closes the connection after the response. */
  readonly isLast: boolean;
}
/** The expected responses, by simulated server state and request. */
const expectedResponses = new Map<string, Map<string, ExpectedResponse>>();

async function recordExpected(requests: Iterable<string>): Promise<void> {
  let known = expectedResponses.get(world.name);
  if (known === undefined) expectedResponses.set(world.name, (known = new Map<string, ExpectedResponse>()));
  const pending: [string, MemorySocket][] = [];
  for (const request of new Set(requests)) {
    if (known.has(request)) continue;
    const socket = new MemorySocket();
    nonCaching.accept(socket);
    socket.send(Buffer.from(request, 'latin1'));
    pending.push([request, socket]);
  }
  if (pending.length === 0) return;
  await settled();
  for (const [request, socket] of pending) {
    known.set(request, { text: socket.received(), isLast: socket.isClosed });
    socket.destroy();
  }
}

/**
 * A client of the caching server. It can have a second connection (the twin), on which it sends the same bytes to the
 * non-caching server for comparison.
 */
class Client {
  readonly stream: ClientStream;
  readonly isSlow: boolean;
  readonly #socket: MemorySocket;
  readonly #twin: MemorySocket | null;
  #nextChunk = 0;
  #pause = 0;
  #sentBytes = 0;
  #nextRequest = 0;
  #requestsBytes = 0;
  /** The chunks to send in this round. */
  #chunks: readonly Buffer[] = [];
  /** The requests whose last byte is sent in this round. */
  due: readonly string[] = [];
  #hasFinished = false;
  /** Whether the last response should have closed the connection. */
  #expectsClose = false;

  constructor(stream: ClientStream, { isSlow, hasTwin }: { readonly isSlow: boolean; readonly hasTwin: boolean }) {
    this.stream = stream;
    this.isSlow = isSlow;
    this.#socket = new MemorySocket(isSlow);
    this.#twin = hasTwin ? new MemorySocket(isSlow) : null;
    caching.accept(this.#socket);
    if (this.#twin !== null) nonCaching.accept(this.#twin);
  }

  get isDone(): boolean {
    return this.#hasFinished;
  }

  /** The number of requests that reached the server's parser. */
  get parsed(): number {
    return this.#socket.requests;
  }

  /** Selects the chunks for the next round. */
  prepare(): void {
    this.#chunks = [];
    this.due = [];
    if (this.#pause > 0 && --this.#pause > 0) return;
    const { chunks, pauses, requests } = this.stream;
    const first = this.#nextChunk;
    while (this.#nextChunk < chunks.length && this.#pause === 0) {
      this.#sentBytes += chunks[this.#nextChunk]!.length;
      this.#pause = pauses[this.#nextChunk++]!;
    }
    this.#chunks = chunks.slice(first, this.#nextChunk);
    if (requests === null) return;
    const firstRequest = this.#nextRequest;
    for (; this.#nextRequest < requests.length; this.#nextRequest++) {
      const bytes = this.#requestsBytes + requests[this.#nextRequest]!.length;
      if (bytes > this.#sentBytes) break;
      this.#requestsBytes = bytes;
    }
    this.due = requests.slice(firstRequest, this.#nextRequest);
  }

  send(): void {
    for (const chunk of this.#chunks) {
      const bytes = this.stream.requests === null ? world.fillIndexes(chunk) : chunk;
      this.#both((socket) => socket.send(bytes));
    }
    // After its last chunk and any pause, the client half-closes the connection, even if a response is still
    // outstanding.
    if (this.#nextChunk < this.stream.chunks.length || this.#pause > 0) return;
    this.#hasFinished = true;
    this.#both((socket) => socket.finish());
  }

  catchUp(): void {
    this.#both((socket) => socket.catchUp());
  }

  leave(): void {
    this.#both((socket) => socket.destroy());
  }

  #both(act: (socket: MemorySocket) => void): void {
    act(this.#socket);
    if (this.#twin !== null) act(this.#twin);
  }

  /**
   * Returns the actual and the expected output since the last round.
   * @param states the names of the simulated server states that existed between the request and the response.
   */
  outcome(states: readonly string[]): readonly [string, string] {
    const got = this.#socket.received() + closedMarkerOf(this.#socket);
    if (this.#twin !== null) {
      const expected = this.#twin.received() + closedMarkerOf(this.#twin);
      if (got !== expected) return [withoutContinue(got), withoutContinue(expected)];
    }
    if (this.stream.requests === null) return [got, got];
    let expected = '';
    let since = 0;
    for (const request of this.due) {
      if (this.#expectsClose) break;
      const responseIn = (state: number): ExpectedResponse => expectedResponses.get(states[state]!)!.get(request)!;
      // The server state can change during a round, so each response may reflect any of `states`. It must not reflect
      // an older state than the previous response did, so the search for a matching state only moves forward.
      while (since < states.length - 1 && !got.startsWith(responseIn(since).text, expected.length)) since++;
      const { text, isLast } = responseIn(since);
      expected += text;
      this.#expectsClose = isLast;
    }
    return [got, expected + (this.#expectsClose || this.#hasFinished ? closedMarker : '')];
  }
}

const closedMarker = '(closed)';
const closedMarkerOf = ({ isClosed: isOver }: MemorySocket): string => (isOver ? closedMarker : '');

/**
 * Removes "100 Continue", whose presence depends on timing. The server sends it only after all earlier responses, and
 * by then the client may have sent bytes that make the request invalid.
 */
const withoutContinue = (text: string): string => text.replaceAll('HTTP/1.1 100 Continue\r\n\r\n', '');

/** Randomly changes the simulated server state, independently of the clients. */
function change(random: FuzzRandom): void {
  if (random.chance(0.15)) world.write();
  if (random.chance(0.05)) world.register();
  if (random.chance(0.02)) world.reload();
  if (random.chance(world.isLeader ? 0.02 : 0.6)) world.toggleLeadership();
  if (random.chance(world.isStrict ? 0.5 : 0.03)) world.toggleAcl();
  if (random.chance(0.2)) world.clock.advanceSync(1_000);
}

/** The generators of client streams. A generator is listed several times to make it more likely to be picked. */
const kinds = [anyStream, anyStream, anyStream, blockingStream, ...Array.from({ length: 6 }, () => wellFormedStream)];

/**
 * Runs `count` random client streams, and returns the number of requests that reached the HTTP parser and so were not
 * served directly from the cache.
 */
async function runStreams(seed: number, count: number): Promise<number> {
  const random = new FuzzRandom(seed);
  world.reset();
  // In some runs, a write occurs between a request and its response. These runs do not compare the two servers
  // directly, because their responses can differ and both be correct.
  const isWrittenMeanwhile = random.chance(0.3);
  let clients = Array.from({ length: count }, () => {
    const kind = isWrittenMeanwhile ? wellFormedStream : random.pick(kinds);
    const stream = kind(random);
    const hasTwin = stream.requests === null || (!isWrittenMeanwhile && random.chance(0.02));
    return new Client(stream, { isSlow: random.chance(0.05), hasTwin });
  });
  let parsed = 0;
  for (let round = 0; clients.length > 0; round++) {
    change(random);
    await settled();
    for (const client of clients) client.prepare();
    const due = clients.flatMap((client) => client.due);
    await recordExpected(due);
    const states = [world.name];
    const writeAt = isWrittenMeanwhile && random.chance(0.5) ? random.integer(clients.length) : clients.length;
    for (const [at, client] of clients.entries()) {
      // Yield occasionally, so that some requests arrive together and later ones find a cached response.
      if (at > 0 && random.chance(0.1)) await turn();
      if (at === writeAt) {
        world.write();
        states.push(world.name);
      }
      client.send();
    }
    await settled();
    for (const client of clients) if (client.isSlow) client.catchUp();
    await settled();
    if (states.length > 1) await recordExpected(due);
    for (const [at, client] of clients.entries()) {
      const [got, expected] = client.outcome(at < writeAt ? states : states.slice(-1));
      if (got === expected) continue;
      const { chunks, pauses } = client.stream;
      const sent = chunks.map((chunk, index) => `${JSON.stringify(chunk.toString('latin1'))} ${pauses[index]}`);
      const about = `PORTOLAN_SEED=${seed} PORTOLAN_STREAMS=${count}, client ${at}, round ${round}, in ${states.join()}`;
      expect(got, `${about}\n${sent.join('\n')}`).toBe(expected);
    }
    clients = clients.filter((client) => {
      const isDisconnected = client.isDone || random.chance(0.005);
      if (!isDisconnected) return true;
      parsed += client.parsed;
      client.leave();
      return false;
    });
    // Let the servers process the disconnects.
    await settled();
  }
  return parsed;
}

test(
  `${streams} streams get the same responses with and without the cache`,
  async () => {
    const before = process.cpuUsage();
    let parsed = 0;
    for (let done = 0; done < streams; done += concurrency) {
      parsed += await runStreams(fuzzSeed + done, Math.min(concurrency, streams - done));
    }
    const { user, system } = process.cpuUsage(before);
    const { responseCount } = caching;
    const share = (responseCount - parsed) / responseCount;
    console.log(
      `response-cache: seed ${fuzzSeed}, ${streams} streams in ${((user + system) / 1e6).toFixed(0)} s of CPU time; ` +
        `of ${responseCount} responses ${(share * 100).toFixed(0)} % were cached or coalesced`,
    );
    // The test would prove little unless more than 30% of the responses were cached or coalesced.
    if (streams >= concurrency) expect(share).toBeGreaterThan(0.3);
  },
  limitMs,
);

// Each of these seeds generates a slow reader that half-closes after a blocking query or a truncated request. That case
// can leave the connection open or lose a response.
test.each([300_124_000, 100_576_400, 802_760_800, 1_007_501_200])(
  'a slow client that half-closes early gets all its responses, and its connection is closed (seed %d)',
  async (seed) => {
    expect(await runStreams(seed, concurrency)).toBeGreaterThan(0);
  },
);
