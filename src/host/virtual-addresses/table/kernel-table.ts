/**
 * Keeps the kernel's table equal to the wanted elements. Each change gets the next revision, and changes are applied in
 * atomic batches. {@link KernelTable.applied} is the one way to learn that the kernel has something.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Logger, LoopbackProbe, ProblemReporter, Random } from '../../../base/interfaces/index.ts';
import { waitAtMost } from '../../../base/lib/index.ts';
import { reportLimit } from '../limits.ts';
import { changeCommands, replaceCommands } from './commands.ts';
import {
  acceptedParts,
  allParts,
  explainFailure,
  rejectedOwners,
  remedyForMissing,
  requireKernel,
} from './diagnosis.ts';
import type { Element, NumberOf } from './elements.ts';
import { connectionsOf, type Inheritance, readInheritance } from './inheritance.ts';
import type { Nft } from './nft.ts';
import { type Layout, optionalParts, type Part, rulesetText } from './ruleset.ts';
import { readSentinel, sentinelAddressOf } from './sentinel.ts';
import { TableContent } from './table-content.ts';

/** The pause after a batch, in ms. It lets changes accumulate, because each run of nft costs about 10 ms of CPU time. */
const batchPauseMs = 250;

export interface KernelTableOptions {
  readonly nft: Nft;
  readonly loopbackProbe: LoopbackProbe;
  readonly kernelRelease: string;
  /** Whether a connection that is not answered is tried on another target. */
  readonly retries: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
}

type ExpiringSet = 'dead' | 'restarting';

export class KernelTable {
  /** Is awaited before each write of the whole table. It must not reject. */
  beforeRewrite = (): Promise<void> => Promise.resolve();
  /** Whether the last repair has shown that no program has called a name for as long as the kernel remembers. */
  isQuiet = false;
  readonly #options: KernelTableOptions;
  readonly #content = new TableContent();
  readonly #rewriteListeners: (() => void)[] = [];
  /** The elements that are still to replace those of a set. */
  readonly #expiring = new Map<ExpiringSet, readonly Element[]>();
  /** The owners whose elements nft has rejected. The table omits them. */
  readonly #rejected = new Set<string>();
  /** The revision of the last change of each owner that has elements. */
  readonly #revisions = new Map<string, number>();
  #revision = 0;
  #appliedRevision = -1;
  /** The random number in the table that was last written, unless something else has replaced that table. */
  #marker: number | undefined;
  #layout: Layout | undefined;
  #acceptedParts: ReadonlySet<Part> = new Set(allParts);
  /** It is undefined if the whole table must be written. */
  #written: { readonly layout: Layout; readonly ruleset: string } | undefined;
  #wasWritten = false;
  #connections: ReadonlyMap<string, number> = new Map();
  /** The end of the queue of batches and checks, which run one at a time. */
  #queue: Promise<void> = Promise.resolve();
  #nextBatch: Promise<void> | undefined;
  #lastBatch: Promise<void> = Promise.resolve();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #endPause: () => void = () => undefined;
  #failure: Error | undefined;

  constructor(options: KernelTableOptions) {
    this.#options = options;
  }

  /** Returns whether the table that was last written has this part. */
  has(part: Part): boolean {
    return this.#wasWritten && this.expects(part);
  }

  /** Returns whether the table has this part, or is expected to get it. */
  expects(part: Part): boolean {
    return this.#acceptedParts.has(part) && (this.#options.retries || part !== 'retries');
  }

  /** Calls the listener after each write of the whole table, which may have other parts. */
  onRewrite(listener: () => void): void {
    this.#rewriteListeners.push(listener);
  }

  async inherit(): Promise<Inheritance | undefined> {
    const inheritance = await readInheritance(this.#options.nft);
    this.#connections = inheritance?.connections ?? new Map();
    return inheritance;
  }

  /** Nothing is written before the first call. */
  setLayout(layout: Layout): void {
    if (isDeepStrictEqual(layout, this.#layout)) return;
    this.#layout = layout;
    this.#schedule();
  }

  /** Replaces the elements of an owner, which is described in words that an operator understands. */
  set(owner: string, elementsOf: (numberOf: NumberOf) => readonly Element[]): void {
    const elements = elementsOf(this.#content.numberOf);
    if (this.#rejected.delete(owner)) this.#reportRejected();
    if (!this.#content.set(owner, elements)) return;
    this.#schedule();
    if (elements.length === 0) this.#revisions.delete(owner);
    else this.#revisions.set(owner, this.#revision);
  }

  /** Replaces the addresses of a set. They expire, so that they cannot outlive the agent. */
  setExpiring(set: ExpiringSet, addresses: readonly string[], seconds: number): void {
    this.#expiring.set(
      set,
      addresses.map((address) => ({ set, key: `${address} timeout ${seconds}s` })),
    );
    this.#schedule();
  }

  /** The revision that the kernel has, or -1 if it has no table of this process. */
  get appliedRevision(): number {
    return this.#appliedRevision;
  }

  /** Returns the revision that has the current elements of an owner. */
  revisionOf(owner: string): number {
    return this.#revisions.get(owner) ?? 0;
  }

  /**
   * Resolves when the kernel has a revision, which is then written without a pause. The default is the latest one.
   * @throws Error if the write fails, or if it omits one of the owners.
   */
  async applied(revision = this.#revision, owners: readonly string[] = []): Promise<void> {
    if (revision > this.#appliedRevision) {
      if (this.#nextBatch !== undefined) this.#endPause();
      await this.#lastBatch;
    }
    const rejected = owners.find((owner) => this.#rejected.has(owner));
    if (rejected !== undefined) throw new Error(`nft rejects the elements of ${rejected}`);
    if (revision > this.#appliedRevision) throw this.#failure ?? new Error('the nftables table has not been written');
  }

  /** Whether the last write has failed, or something else has changed the table. */
  get needsRepair(): boolean {
    return this.#written === undefined;
  }

  /** Writes the whole table again if something else has changed it, or if the last batch failed. */
  repair(): Promise<void> {
    return this.#enqueue(async () => {
      const { loopbackProbe, nft, logger } = this.#options;
      const marker = this.#marker;
      const state = marker === undefined ? undefined : await readSentinel(loopbackProbe, marker);
      this.isQuiet = state === 'quiet';
      if (state === 'unknown' && !(await nft.isIntact(marker!))) {
        logger.warn('the nftables table was removed or replaced; writing it again');
        this.#written = this.#marker = undefined;
        this.#appliedRevision = -1;
      }
      if (this.#written === undefined) this.#schedule();
    });
  }

  /** Returns the number of connection attempts by virtual address. If nft fails, they are the last known ones. */
  async connections(): Promise<ReadonlyMap<string, number>> {
    if (this.#written === undefined) return this.#connections;
    const names = await this.#options.nft.list('names').catch(() => undefined);
    if (names !== undefined) this.#connections = connectionsOf(names);
    return this.#connections;
  }

  /** The addresses of the targets and members. The list is the same object until one is added or removed. */
  get addresses(): readonly string[] {
    return this.#content.addresses;
  }

  /** Returns the address and port of a target, unless it has been removed. */
  targetOf(number: number): string | undefined {
    return this.#content.targetOf(number);
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const report = (error: unknown): void =>
      this.#options.logger.error('failed to update the nftables table', { error });
    return (this.#queue = this.#queue.then(work).catch(report));
  }

  #schedule(): void {
    this.#revision++;
    if (this.#nextBatch !== undefined || this.#layout === undefined) return;
    const { clock } = this.#options;
    const urgent = new Promise<void>((resolve) => (this.#endPause = resolve));
    this.#lastBatch = this.#nextBatch = this.#enqueue(async () => {
      const pauseMs = this.#pausedUntilMs - clock.monotonicMs();
      if (pauseMs > 0) await waitAtMost(clock, pauseMs, urgent);
      this.#nextBatch = undefined;
      await this.#write();
      this.#pausedUntilMs = clock.monotonicMs() + batchPauseMs;
    });
  }

  async #write(): Promise<void> {
    const { problems, kernelRelease } = this.#options;
    const revision = this.#revision;
    try {
      requireKernel(kernelRelease);
      const isChanged = await this.#writeChanges();
      if (!isChanged) await this.beforeRewrite();
      if (!isChanged) await this.#writeTable().catch((error: unknown) => this.#writeAcceptedTable(error));
    } catch (error) {
      this.#failure = error as Error;
      problems.raise({ code: 'virtual_addresses_unavailable', ...explainFailure(error) });
      return;
    }
    this.#appliedRevision = revision;
    this.#failure = undefined;
    problems.clear('virtual_addresses_unavailable');
  }

  /** Removing the marker fails if a firewall has replaced the table. @returns false if the whole table is needed. */
  async #writeChanges(): Promise<boolean> {
    const written = this.#written;
    if (written === undefined || written.layout !== this.#layout) return false;
    const { removed, added } = this.#content.takeChanges();
    const flushed = [...this.#expiring.keys()];
    if (removed.length + added.length + flushed.length === 0) return true;
    const marker = this.#newMarker();
    const changes = {
      removed: [...markerElements(this.#marker!), ...removed],
      added: [...markerElements(marker), ...added, ...this.#takeExpiring()],
    };
    try {
      await this.#options.nft.apply(changeCommands(written.ruleset, changes, flushed));
    } catch (error) {
      this.#options.logger.debug('cannot change the nftables table; writing it again', { error });
      return false;
    }
    this.#marker = marker;
    return true;
  }

  async #writeTable(): Promise<void> {
    const layout = this.#layout!;
    const ruleset = this.#ruleset();
    const marker = this.#newMarker();
    const elements = [...markerElements(marker), ...this.#content.takeAll(), ...this.#takeExpiring()];
    const connections = this.#acceptedParts.has('counters') ? this.#connections : undefined;
    this.#written = undefined;
    await this.#options.nft.apply(replaceCommands(ruleset, elements, connections));
    this.#written = { layout, ruleset };
    this.#marker = marker;
    this.#wasWritten = true;
    for (const listener of this.#rewriteListeners) listener();
  }

  /** Writes the table without the parts and elements that this host rejects. @throws error if that does not help. */
  async #writeAcceptedTable(error: unknown): Promise<void> {
    const { nft, problems, retries } = this.#options;
    const parts = await acceptedParts(nft, this.#layout!);
    if (parts === undefined) throw error;
    this.#acceptedParts = parts;
    const missing = allParts.filter((part) => !parts.has(part) && (retries || part !== 'retries'));
    reportLimit(
      problems,
      'kernel',
      missing.length > 0 && {
        cause: `This host's kernel or nft does not support ${missing.map((part) => optionalParts[part]).join('; ')}.`,
        remedy: remedyForMissing(missing),
      },
    );
    for (const owner of await rejectedOwners(nft, this.#ruleset(), this.#content)) {
      this.#rejected.add(owner);
      this.#content.set(owner, []);
    }
    this.#reportRejected();
    await this.#writeTable();
  }

  #reportRejected(): void {
    reportLimit(
      this.#options.problems,
      'elements',
      this.#rejected.size > 0 && {
        cause: `nft rejects the rules for ${[...this.#rejected].join(', ')}. All other rules are current.`,
        remedy: 'This is a fault of Portolan. Report it, with the output of "nft --version".',
      },
    );
  }

  #ruleset(): string {
    return rulesetText(this.#layout!, new Set(allParts.filter((part) => this.expects(part))));
  }

  #takeExpiring(): readonly Element[] {
    const elements = [...this.#expiring.values()].flat();
    this.#expiring.clear();
    return elements;
  }

  #newMarker(): number {
    return Buffer.from(this.#options.random.bytes(4)).readUInt32BE();
  }
}

const markerElements = (marker: number): readonly Element[] => [
  { set: 'revision', key: String(marker) },
  { set: 'sentinel', key: sentinelAddressOf(marker) },
];
