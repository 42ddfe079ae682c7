/** Keeps the kernel's nftables table equal to the wanted rules. Changes are applied in atomic batches by `nft`. */
import { isDeepStrictEqual } from 'node:util';
import {
  type Clock,
  type Logger,
  type ProblemReporter,
  type ProcessRunner,
  type Random,
  sleep,
} from '../interfaces/index.ts';
import { messageOf } from '../lib/index.ts';
import {
  emptyTable,
  hostCommands,
  type HostRules,
  type Listing,
  nameCommands,
  parseListing,
  revisionCommands,
  table,
} from './ruleset.ts';
import type { Target } from './targets.ts';

/** The pause after each batch, in ms. It lets changes accumulate, because each run of `nft` costs about 10 ms of CPU. */
const batchPauseMs = 50;
/** The timeout of `nft`, in ms. Loading the largest table takes a few seconds on a busy host. */
const nftTimeoutMs = 60_000;
/** The size limit of a listing, in bytes. A rule takes about 350 bytes. */
const listingBytesMax = 128 * 2 ** 20;
/** The length of an error from `nft` that is reported, in characters. It repeats the error for every command. */
const errorLengthMax = 200;

export interface KernelTableOptions {
  readonly processRunner: ProcessRunner;
  /** The `PATH` in which `nft` is found. */
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
}

export class KernelTable {
  readonly #options: KernelTableOptions;
  readonly #names = new Map<bigint, readonly Target[]>();
  /** The addresses whose rules in the kernel are outdated. */
  readonly #changed = new Set<bigint>();
  /** The addresses that have a rule in the kernel. */
  #applied = new Set<bigint>();
  #host: HostRules | undefined;
  #appliedHost: HostRules | undefined;
  /** The chain that marks the last batch. It is undefined if the whole table must be written. */
  #revision: string | undefined;
  /** The counters of a table that an earlier process has left. */
  #inherited: Listing['connections'] = new Map();
  /** The end of the queue of batches and checks, which run one at a time. */
  #queue: Promise<void> = Promise.resolve();
  #nextBatch: Promise<void> | undefined;
  #lastBatch: Promise<void> = Promise.resolve();
  #failure: Error | undefined;

  constructor(options: KernelTableOptions) {
    this.#options = options;
  }

  /** Returns the table that an earlier process has left, if there is one. */
  async inherit(): Promise<Listing | undefined> {
    const listing = await this.#nft(['-j', 'list', 'table', table])
      .then(parseListing)
      .catch(() => undefined);
    this.#inherited = listing?.connections ?? new Map();
    return listing;
  }

  /** Nothing is written before the first call. */
  setHost(host: HostRules): void {
    if (isDeepStrictEqual(host, this.#host)) return;
    this.#host = host;
    this.#schedule();
  }

  /** @param targets null removes the address. */
  setTargets(address: bigint, targets: readonly Target[] | null): void {
    if (isDeepStrictEqual(targets, this.#names.get(address) ?? null)) return;
    if (targets === null) this.#names.delete(address);
    else this.#names.set(address, targets);
    this.#changed.add(address);
    this.#schedule();
  }

  /** Resolves when all changes so far have been written, or have failed. */
  flushed(): Promise<void> {
    return this.#lastBatch;
  }

  /** Resolves when the kernel translates the address for all containers. @throws Error if `nft` fails. */
  async ready(address: bigint): Promise<void> {
    if (!this.#applied.has(address) || this.#host !== this.#appliedHost) await this.flushed();
    if (!this.#applied.has(address)) throw this.#failure ?? new Error('the address has been released');
  }

  /** Writes the whole table again if something else has changed it, or if the last batch failed. */
  async repair(): Promise<void> {
    await this.#enqueue(async () => {
      if (this.#revision === undefined) return;
      const listed = await this.#nft(['list', 'chain', table, this.#revision]).catch(() => '');
      if (listed.includes('return')) return;
      this.#options.logger.warn('the nftables table was removed or replaced; writing it again');
      this.#revision = undefined;
      this.#applied = new Set();
    });
    if (this.#revision === undefined) this.#schedule();
  }

  /** Returns the number of connection attempts by address. @throws Error */
  async connections(): Promise<Listing['connections']> {
    return parseListing(await this.#nft(['-j', 'list', 'counters', 'table', table])).connections;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    return (this.#queue = this.#queue.then(work));
  }

  #schedule(): void {
    if (this.#nextBatch !== undefined || this.#host === undefined) return;
    this.#lastBatch = this.#nextBatch = this.#enqueue(async () => {
      this.#nextBatch = undefined;
      const wasIntact = this.#revision !== undefined;
      // A change fails if the table has just been flushed. The second attempt writes the whole table.
      if (!(await this.#write()) && wasIntact) await this.#write();
    });
    void this.#enqueue(() => sleep(this.#options.clock, batchPauseMs));
  }

  async #write(): Promise<boolean> {
    const { random, problems } = this.#options;
    const [host, isWhole] = [this.#host!, this.#revision === undefined];
    const addresses = [...(isWhole ? this.#names.keys() : this.#changed)];
    const names = new Map(addresses.map((address) => [address, this.#names.get(address) ?? null]));
    this.#changed.clear();
    const revision = `revision_${Buffer.from(random.bytes(8)).toString('hex')}`;
    const commands = [
      isWhole ? emptyTable(new Map([...this.#inherited].filter(([address]) => names.has(address)))) : [],
      isWhole || host !== this.#appliedHost ? hostCommands(host) : [],
      nameCommands(names),
      revisionCommands(revision, this.#revision),
    ];
    try {
      await this.#nft(['-f', '-'], `${commands.flat().join('\n')}\n`);
    } catch (error) {
      this.#revision = undefined;
      this.#failure = error as Error;
      if (isWhole) problems.raise({ code: 'virtual_addresses_unavailable', ...explain(messageOf(error)) });
      return false;
    }
    if (isWhole) this.#applied = new Set();
    for (const [address, targets] of names) this.#applied[targets === null ? 'delete' : 'add'](address);
    [this.#revision, this.#appliedHost, this.#inherited, this.#failure] = [revision, host, new Map(), undefined];
    problems.clear('virtual_addresses_unavailable');
    return true;
  }

  /** Runs `nft` and returns its output. @throws Error */
  async #nft(args: readonly string[], input = ''): Promise<string> {
    const { exitCode, output, startError } = await this.#options.processRunner.run(['nft', ...args], {
      timeoutMs: nftTimeoutMs,
      outputBytesMax: listingBytesMax,
      env: { PATH: this.#options.path, LC_ALL: 'C' },
      input: Buffer.from(input),
    });
    if (startError !== undefined) throw new Error(`cannot start nft: ${startError}`);
    const text = Buffer.from(output).toString();
    if (exitCode !== 0) throw new Error(`nft failed: ${text.split('\n', 1)[0]!.slice(0, errorLengthMax)}`);
    return text;
  }
}

function explain(error: string): { readonly cause: string; readonly remedy: string } {
  const cause = `The agent cannot write its nftables rules (${error}).`;
  if (error.startsWith('cannot start')) return { cause, remedy: 'Install the package nftables.' };
  if (!error.includes('not permitted')) {
    return { cause, remedy: 'Virtual addresses need nftables 0.9.8 or later, and a kernel with nf_tables and NAT.' };
  }
  const remedy =
    'The agent needs the capability NET_ADMIN. Start its container with "--network host --user 0 --entrypoint ' +
    'portolan-drop-root --cap-add NET_ADMIN --cap-add SETUID --cap-add SETGID". Under systemd, add CAP_NET_ADMIN to ' +
    'AmbientCapabilities and CapabilityBoundingSet.';
  return { cause, remedy };
}
