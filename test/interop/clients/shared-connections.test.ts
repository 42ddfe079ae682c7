// HAProxy multiplexes many clients over a few connections. Each client must receive the response to its own request and
// read its own writes. PORTOLAN_STREAMS sets the number of requests, and PORTOLAN_SEED repeats a run.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { FuzzRandom, fuzzSeed } from '../../helpers/fuzz/fuzz.ts';
import { RawHttp } from '../../helpers/fuzz/raw-http.ts';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { countFrom } from '../../helpers/settings.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { debianClient, describeWith } from '../../helpers/programs/clients.ts';
import { Program } from '../../helpers/programs/program.ts';

const requests = countFrom('PORTOLAN_STREAMS', 4_000);
const clients = 100;
/** The number of connections from the proxy to the agent. */
const shared = 20;
/**
 * The number of requests per client in one phase. Phases with many writes alternate with phases that have almost none.
 */
const phaseRequests = 10;
const responseLimitMs = 20_000;
const testLimitMs = 60_000 + requests * 20;

describeWith('HAProxy', { haproxy: debianClient('haproxy') }, ({ haproxy }) => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-shared-'));
  let agent: AgentProcess;
  let proxy: Program;
  let proxyPort: number;
  let writers = 0;
  const waitForAllWriters = async (): Promise<void> => {
    writers++;
    await waitUntil('all clients to write their keys', () => writers === clients);
  };

  beforeAll(async () => {
    const [http, dns, server, serfLan, serfWan, forProxy] = await freePorts(6);
    proxyPort = forProxy!;
    agent = new AgentProcess({
      ports: { http: http!, dns: dns! },
      args: [
        '-registrator=false',
        '-log-level=warn',
        `-server-port=${server}`,
        `-serf-lan-port=${serfLan}`,
        `-serf-wan-port=${serfWan}`,
      ],
    });
    await agent.start();
    const file = join(directory, 'haproxy.cfg');
    writeFileSync(
      file,
      `
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend in
  bind 127.0.0.1:${proxyPort}
  default_backend agent
backend agent
  http-reuse always
  server agent 127.0.0.1:${http} maxconn ${shared}
`,
    );
    proxy = new Program(haproxy, ['-db', '-f', file], directory);
    await waitUntil('the proxy to respond', async () => {
      const client = new RawHttp(proxyPort);
      const outcome = await client.request(get('/v1/status/leader'), responseLimitMs);
      client.close();
      return typeof outcome === 'object' && outcome.status === 200;
    });
  });

  afterAll(async () => {
    await proxy?.close();
    await agent?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  test(
    `each of ${requests} requests from ${clients} clients gets its own response`,
    async () => {
      await Promise.all(
        Array.from({ length: clients }, (_, number) => runClient(number, Math.ceil(requests / clients))),
      );
    },
    testLimitMs,
  );

  /** Runs one client, which writes its own key and reads both that key and those of other clients. */
  async function runClient(number: number, count: number): Promise<void> {
    const random = new FuzzRandom(fuzzSeed + number);
    const client = new RawHttp(proxyPort);
    const about = (): string => `PORTOLAN_SEED=${fuzzSeed}, client ${number}`;
    const send = async (bytes: Buffer): Promise<string> => {
      const outcome = await client.request(bytes, responseLimitMs);
      if (typeof outcome === 'string') throw new Error(`${outcome} instead of a response; ${about()}`);
      expect(outcome.status, `${about()}: ${outcome.body.toString()}`).toBe(200);
      return outcome.body.toString('latin1');
    };
    /** The newest version that was read from each client's key. */
    const seen = new Map<number, number>();
    let value = '';
    const write = async (version: number): Promise<void> => {
      // The value contains another client's HTTP request, to detect framing errors.
      value = `${number}: ${version}\r\n\r\n${readRequestOf(random.integer(clients)).toString('latin1')}`;
      expect((await send(put(random, pathOf(number), value))).trim(), about()).toBe('true');
    };
    try {
      await write(0);
      // Wait until every key exists.
      await waitForAllWriters();
      for (let done = 1; done <= count; done++) {
        // Write-heavy phases alternate with quiet ones, in which responses stay cached for a long time.
        const isQuiet = Math.floor(done / phaseRequests) % 4 !== 0;
        if (random.chance(isQuiet ? 0.0005 : 0.1)) await write(done);
        else if (random.chance(0.5)) expect(await send(readRequestOf(number)), about()).toBe(value);
        else {
          const other = random.integer(clients);
          const [, owner, version] = /^(\d+): (\d+)\r\n/.exec(await send(readRequestOf(other))) ?? [];
          expect(Number(owner), about()).toBe(other);
          expect(Number(version), `${about()}: an older value of ${other}`).toBeGreaterThanOrEqual(
            seen.get(other) ?? 0,
          );
          seen.set(other, Number(version));
        }
      }
    } finally {
      client.close();
    }
  }
});

const pathOf = (number: number): string => `/v1/kv/own/${number}`;
const readRequestOf = (number: number): Buffer => get(`${pathOf(number)}?raw`);

function get(path: string): Buffer {
  return Buffer.from(`GET ${path} HTTP/1.1\r\nHost: h\r\n\r\n`);
}

function put(random: FuzzRandom, path: string, value: string): Buffer {
  const head = `PUT ${path} HTTP/1.1\r\nHost: h\r\n`;
  if (random.chance(0.5)) return Buffer.from(`${head}Content-Length: ${value.length}\r\n\r\n${value}`);
  const cut = random.integer(value.length - 1) + 1;
  const chunks = [value.slice(0, cut), value.slice(cut), ''];
  const body = chunks.map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`).join('');
  return Buffer.from(`${head}Transfer-Encoding: chunked\r\n\r\n${body}`);
}
