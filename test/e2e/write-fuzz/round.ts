/** Runs one round of the fuzzer: a new server receives inputs, then replays its log and restores its snapshots. */
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import type { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { waitUntil } from '../../helpers/wait.ts';
import type { Client } from './client.ts';
import { type Credentials, gossipKey, loginMethod, managementToken } from '../../helpers/fuzz/credentials.ts';
import { Context } from './input.ts';
import { excerpt, type Report } from '../../helpers/fuzz/report.ts';
import { captureState, difference, ownNode, type State } from './state.ts';
import { allBehaviours, loopback, type Targets } from './targets.ts';
import { Worker } from './worker.ts';

/** The number of concurrent workers. Concurrency is faster, because requests share the disk writes of the Raft log. */
const workerCount = 12;
/**
 * The number of inputs between two snapshots. Snapshots are also taken during a round, because a later write could
 * overwrite a record that cannot be restored.
 */
const inputsPerSnapshot = 10_000;
/** How often the log of the agent is examined and discarded, in ms. */
const logIntervalMs = 25;
const heapLimitMb = 256;

export interface RoundParts {
  readonly client: Client;
  readonly targets: Targets;
  readonly credentials: Credentials;
  readonly report: Report;
}

export async function runRound(inputs: number, random: SeededRandom, parts: RoundParts): Promise<void> {
  const engine = await MockEngine.start();
  const round = new Round(await createAgent(engine, parts), engine, parts);
  try {
    await round.run(inputs, random);
  } finally {
    await round.close();
    await engine.close();
  }
}

async function createAgent(engine: MockEngine, { client, targets }: RoundParts): Promise<TestAgent> {
  const env: Record<string, string> = { DOCKER_HOST: engine.host, HTTPS_PROXY: '', https_proxy: '' };
  const agent = await TestAgent.create({
    nodeArgs: [`--max-old-space-size=${heapLimitMb}`, `--import=${new URL('probe.mjs', import.meta.url).href}`],
    env,
    config: {
      node_name: ownNode,
      log_level: 'warn',
      encrypt: gossipKey,
      connect: { enabled: true },
      acl: {
        enabled: true,
        default_policy: 'deny',
        tokens: { master: managementToken, agent: managementToken, default: managementToken },
      },
      registrator: { enabled: true, docker_hosts: [engine.host], loopback: true, check_target: 'loopback' },
    },
  });
  const ownAddresses = Object.values(agent.ports).map((port) => `${loopback}:${port}`);
  env['FUZZ_DATA_DIR'] = agent.dataDir;
  env['FUZZ_ALLOWED_TARGETS'] = JSON.stringify([
    ...targets.addresses,
    ...ownAddresses,
    client.udpAddress,
    engine.socketPath,
  ]);
  return agent;
}

class Round {
  readonly #agent: TestAgent;
  readonly #engine: MockEngine;
  readonly #parts: RoundParts;
  readonly #logTimer = setInterval(() => this.#examineLog(), logIntervalMs);
  #workers: readonly Worker[] = [];
  /** Stalls only count while the server handles generated inputs, not while it starts or restores a snapshot. */
  #isSending = false;
  #logTail = '';

  constructor(agent: TestAgent, engine: MockEngine, parts: RoundParts) {
    this.#agent = agent;
    this.#engine = engine;
    this.#parts = parts;
  }

  async run(inputs: number, random: SeededRandom): Promise<void> {
    const { client, report, targets, credentials } = this.#parts;
    try {
      await this.#start();
      await this.#prepare();
      await this.#requireSettledChecks();
      const fixtures = { targets, credentials, archive: (await client.require('GET', '/v1/snapshot')).bytes };
      const create = (at: number) =>
        new Worker(new Context(random.fork(), at, fixtures), { client, report, engine: this.#engine });
      this.#workers = Array.from({ length: workerCount }, (_, at) => create(at));
      const states: State[] = [];
      for (let left = inputs; left > 0; left -= inputsPerSnapshot) {
        await this.#send(Math.min(left, inputsPerSnapshot));
        states.push(await captureState(client));
      }
      await this.#verify(states);
    } catch (error) {
      this.#examineLog();
      const exit = this.#agent.isRunning ? '' : `\nThe agent exited with code ${this.#agent.exitCode}.`;
      report.fail(`${String(error)}${exit}\nThe end of its log:\n${this.#logTail}`);
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#logTimer);
    await this.#agent.close();
    this.#examineLog();
    this.#parts.client.closeConnections();
  }

  async #start(): Promise<void> {
    const { client } = this.#parts;
    client.closeConnections();
    client.ports = this.#agent.ports;
    await this.#agent.start();
    await this.#waitForLeaderDuties();
  }

  async #waitForLeaderDuties(): Promise<void> {
    const request = { method: 'GET', path: '/v1/connect/ca/configuration?consistent' };
    await waitUntil('the ACL system and the CA', async () => (await this.#parts.client.send(request)).status === 200);
  }

  /** Creates the objects that many inputs depend on, and one HTTP check for each misbehaving target. */
  async #prepare(): Promise<void> {
    const { client, credentials, targets } = this.#parts;
    const Config = {
      JWTValidationPubKeys: [credentials.publicKey],
      JWTSupportedAlgs: ['ES256'],
      BoundAudiences: ['audience'],
      ClaimMappings: { sub: 'name' },
      ListClaimMappings: { groups: 'groups' },
    };
    await client.require('PUT', '/v1/acl/auth-method', { Name: loginMethod, Type: 'jwt', Config });
    await client.require('PUT', '/v1/acl/binding-rule', {
      AuthMethod: loginMethod,
      BindType: 'service',
      BindName: '${value.name}',
    });
    await client.require('PUT', '/v1/config', { Kind: 'proxy-defaults', Name: 'global', Config: { protocol: 'http' } });
    for (const behaviour of allBehaviours) {
      // One check uses HTTPS, because the first TLS connection stalls the agent while it loads the root certificates.
      // That stall must happen now, so that it is not attributed to a fuzzed input.
      const HTTP = `${behaviour === 'garbage' ? 'https' : 'http'}://${targets.address(behaviour)}/`;
      await client.require('PUT', '/v1/agent/check/register', {
        Name: `target-${behaviour}`,
        HTTP,
        Interval: '1s',
        Timeout: '500ms',
      });
    }
    // The first gRPC check also stalls the agent, while it loads the gRPC library.
    const grpcCheck = { Name: 'target-grpc', GRPC: targets.address('garbage'), Interval: '1s', Timeout: '500ms' };
    await client.require('PUT', '/v1/agent/check/register', grpcCheck);
  }

  async #send(inputs: number): Promise<void> {
    this.#examineLog();
    this.#isSending = true;
    const shares = this.#workers.map((worker, at) => worker.run(Math.floor((inputs + at) / workerCount)));
    const results = await Promise.allSettled(shares);
    this.#examineLog();
    this.#isSending = false;
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []));
    if (errors.length > 0) throw new Error(errors.slice(0, 3).join('\n'));
  }

  async #requireSettledChecks(): Promise<void> {
    await waitUntil('a result from the check of each target', async () => {
      const { text } = await this.#parts.client.require('GET', '/v1/agent/checks');
      const checks = JSON.parse(text) as Record<string, { Output: string } | undefined>;
      return [...allBehaviours, 'grpc'].every((behaviour) => Boolean(checks[`target-${behaviour}`]?.Output));
    });
  }

  async #verify(states: readonly State[]): Promise<void> {
    await this.#agent.stop('SIGKILL');
    await this.#start();
    await this.#compare('replaying the log', states.at(-1)!);
    for (const state of states) {
      await this.#parts.client.require('PUT', '/v1/snapshot', state.archive);
      await this.#waitForLeaderDuties();
      await this.#compare('restoring a snapshot', state);
    }
  }

  async #compare(action: string, expected: State): Promise<void> {
    const found = difference(expected, await captureState(this.#parts.client));
    if (found !== null) this.#parts.report.fail(`${action} changed the state: ${found}`);
  }

  #examineLog(): void {
    const { report } = this.#parts;
    const end = this.#agent.log.lastIndexOf('\n') + 1;
    const text = this.#agent.log.slice(0, end);
    this.#agent.log = this.#agent.log.slice(end);
    this.#logTail = (this.#logTail + text).slice(-3000);
    for (const line of text.split('\n')) {
      const stall = /^PROBE stall (\d+)$/.exec(line);
      if (stall === null) report.scan(line, () => 'in the log');
      else if (this.#isSending) report.stalled(Number(stall[1]), () => this.#longestRecentInputs());
    }
  }

  #longestRecentInputs(): string {
    const inputs = this.#workers.flatMap(({ history }) => history).toSorted((a, b) => b.length - a.length);
    return inputs.slice(0, 3).map(excerpt).join('\n  ');
  }
}
