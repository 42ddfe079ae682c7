/** Three built servers from `portolan cluster init`, with measurements of their CPU time. */
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeClusterSecret } from '../../../src/base/config/cluster-secret/format.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { freePort } from '../../helpers/free-ports.mjs';
import { waitUntil } from '../../helpers/wait.ts';

export const loopback = '127.0.0.1';
/** The timeout of an election on a busy machine, in ms. */
const electionTimeoutMs = 120_000;
/** A server that uses this much CPU time without a pause is considered hung, in ms. */
const hangCpuMs = 10_000;
const probe = new URL('../../e2e/write-fuzz/probe.mjs', import.meta.url).href;

const cpuMsOf = ({ pid }: TestAgent): number =>
  Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'latin1'), 10) / 1e6;

export class Cluster {
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-listener-fuzz-'));
  readonly #sinkListener = createServer((socket) => socket.destroy());
  /** Sends the datagrams, and discards those that the servers send to the members that the fuzzer invents. */
  readonly udp = createSocket('udp4');
  readonly servers: TestAgent[] = [];
  /** The gossip and RPC port of every invented member. The servers may contact only this port and each other. */
  sinkPort = 0;
  /** What a holder of `host.secret` knows. */
  host = { ca: '', gossipKey: Buffer.alloc(0), token: '' };
  /** The servers in the Raft configuration before the first input. */
  voters: readonly { readonly ID: string; readonly Address: string }[] = [];
  #adminToken = '';

  async start(): Promise<void> {
    const secrets = join(this.#directory, 'secrets');
    execFileSync(process.execPath, [bundle, 'cluster', 'init', secrets]);
    const secret = decodeClusterSecret(readFileSync(join(secrets, 'host.secret'), 'utf8'), 'host.secret');
    if (secret.kind !== 'host') throw new Error('host.secret is not a host secret');
    this.host = { ca: secret.ca, gossipKey: Buffer.from(secret.gossipKey, 'base64'), token: secret.token.secret };
    this.#adminToken = readFileSync(join(secrets, 'admin.token'), 'utf8').trim();

    this.sinkPort = await freePort();
    await once(this.#sinkListener.listen(this.sinkPort, loopback), 'listening');
    await once(this.udp.bind(this.sinkPort, loopback), 'listening');

    const environments = [0, 1, 2].map((): Record<string, string> => ({}));
    for (const env of environments) {
      const args = [`-cluster-secret-file=${join(secrets, 'server.secret')}`];
      // The secret makes the agent a server.
      this.servers.push(await TestAgent.create({ mode: 'client', args, env, nodeArgs: [`--import=${probe}`] }));
    }
    const ports = [this.sinkPort, ...this.servers.flatMap((server) => Object.values(server.ports))];
    const retry_join = this.servers.map((server) => `${loopback}:${server.ports.serf_lan}`);
    for (const [at, server] of this.servers.entries()) {
      environments[at]!['FUZZ_DATA_DIR'] = server.dataDir;
      environments[at]!['FUZZ_ALLOWED_TARGETS'] = JSON.stringify(ports.map((port) => `${loopback}:${port}`));
      server.configure({ retry_join, retry_interval: '1s', log_level: 'warn', performance: { raft_multiplier: 2 } });
      server.launch();
    }
    this.voters = await waitUntil(
      () => `three voters\n${this.servers[0]!.log}`,
      async () => {
        const voters = await this.currentVoters().catch(() => []);
        return voters.length === this.servers.length && voters;
      },
      electionTimeoutMs,
    );
  }

  /** Waits until a write is committed, and returns the voters. @throws Error if the cluster has lost its quorum. */
  async currentVoters(): Promise<Cluster['voters']> {
    const server = this.servers[0]!;
    let last = '';
    return waitUntil(
      () => `a committed write: ${last}`,
      async () => {
        const write = await server.put('/v1/kv/quorum', 'x', this.#adminToken);
        const { status, json, text } =
          write.status === 200 ? await server.get('/v1/operator/raft/configuration', this.#adminToken) : write;
        last = text;
        if (status !== 200) return false;
        const { Servers } = json as { Servers: { ID: string; Address: string; Voter: boolean }[] };
        const voters = Servers.filter(({ Voter }) => Voter).map(({ ID, Address }) => ({ ID, Address }));
        return voters.toSorted((a, b) => a.ID.localeCompare(b.ID));
      },
      electionTimeoutMs,
    );
  }

  /** Returns the CPU time that the main thread of each server has used, in ms. */
  cpuMs(): number[] {
    return this.servers.map(cpuMsOf);
  }

  /** Waits until a server's main thread sleeps, so that work in time slices is attributed to the input that caused it. */
  async idle(server: TestAgent): Promise<void> {
    const startMs = cpuMsOf(server);
    while (/\) R /.test(readFileSync(`/proc/${server.pid}/stat`, 'latin1'))) {
      if (cpuMsOf(server) - startMs > hangCpuMs) throw new Error('the server hangs');
      await sleep(1);
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.close()));
    this.udp.close();
    this.#sinkListener.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
