/**
 * A small heap while there is little to do, a fast one under load. An agent sits idle on most hosts, and there its
 * memory is what it costs. Under load the same thrift makes it collect ever again what a larger young generation lets
 * die by itself: a quarter of the processor time of an answer. V8 asks for the flag at each collection, so it may
 * change while the process runs.
 */
/** How often the load is looked at (ms); the first look comes when compiled code has been kept (chunk-loader.ts). */
const lookMs = 1_000;
/** Share of the time the event loop has work from which on, for so many looks in a row, speed matters more. */
export const busyShare = 0.4;
export const busyLooks = 3;
/** Below it for so many looks in a row, memory does again. */
export const calmShare = 0.2;
export const calmLooks = 10;
/**
 * What the heap may hold for thrift to be worth it (bytes); an idle agent's holds less than half of it. Thrift collects
 * everything each time the heap has grown by a third: with a large state that takes tens of milliseconds, and while
 * such a state comes in it happens by the dozen.
 */
export const thriftyBytesMax = 64 * 1024 * 1024;

/**
 * Two collections of everything within this time mean that a state is coming in, and thrift ends at once (ms). It would
 * go on so until the load shows, three times a second for up to 35 ms.
 */
export const refillMs = 1_000;

/**
 * Largest share of what the heap holds that the young generation may have. V8 enlarges it by all that ever outlived a
 * collection: with time it has 64 MB in every agent that is asked much, and keeps them. Where much is in memory, much
 * outlives at a time, and collecting it in a small space takes several times as long.
 */
const youngShareMax = 1 / 8;
/** What it may have in any case (bytes): with 4 MB a write costs up to a fifth more. */
const youngBytesLeast = 16 * 1024 * 1024;
/**
 * And at most (bytes), as on Node.js 20. When a long list is made all of it outlives, and is copied in one pause: some 15 ms
 * at this size, up to 60 at the size that Node.js 24 allows.
 */
const youngBytesMax = 32 * 1024 * 1024;

/**
 * V8 does not promise that flags can change while it runs, so they are set only on the major versions of Node.js on
 * which the tests pass. `PORTOLAN_GC_TUNING=off` leaves V8's defaults in place on those too.
 */
export function isGcTuningEnabled(nodeVersion: string, env: NodeJS.ProcessEnv): boolean {
  const isOff = /^(off|false|0)$/i.test(env['PORTOLAN_GC_TUNING']?.trim() ?? '');
  return !isOff && Number.parseInt(nodeVersion) in cleanUpOnce;
}

export type HeapMode = 'small' | 'fast';
/** With `short pauses` the heap is never thrifty: what comes to a thrifty one without warning meets a long collection. */
export type HeapAim = 'little memory' | 'short pauses';

/**
 * Eight seconds after a start, and after much work, V8 cleans up, and again a moment later. The second time finds next to
 * nothing, and the two are most of what an idle agent costs. The flag against it, by Node's major version: others may
 * not know it, and would say so.
 */
const cleanUpOnce: Readonly<Record<string, string>> = {
  20: '--memory-reducer-single-gc',
  22: '--memory-reducer-gc-count=1',
  24: '--memory-reducer-gc-count=1',
};

/**
 * By how much a fast heap may grow between two collections of everything (percent); V8 would allow 100 to 300 by the load.
 * It is the same for every size: V8 works its limit out again between collections, and when that falls below what the heap
 * holds by then, it marks all that is left in one pause (60 to 115 ms with 80 MB, against 15 to 30).
 */
const growthPercent = 100;

/** What V8 is told of a mode. */
export function flagsOf(mode: HeapMode, nodeMajor: number): readonly string[] {
  const isFast = mode === 'fast';
  const flags = [`--${isFast ? 'no-' : ''}optimize-for-size`, `--heap-growing-percent=${isFast ? growthPercent : 0}`];
  // V8 goes through the whole heap for each 64 MB of buffers, however large the heap is: several times for one long list
  // that comes from another server. That of Node.js 24 can count buffers as part of the heap instead.
  return nodeMajor === 24 ? [...flags, `--${isFast ? '' : 'no-'}external-memory-accounted-in-global-limit`] : flags;
}

/** Decides by what each look shows; begins small. */
export class HeapPolicy {
  #mode: HeapMode = 'small';
  #busy = 0;
  #calm = 0;
  #collectedMs = Number.NEGATIVE_INFINITY;

  /** @param share of the time since the last look in which there was work. */
  observe(share: number): void {
    this.#calm = share < calmShare ? this.#calm + 1 : 0;
    this.#busy = share >= busyShare ? this.#busy + 1 : 0;
    if (this.#busy >= busyLooks) this.#mode = 'fast';
    else if (this.#calm >= calmLooks) this.#mode = 'small';
  }

  /** Everything has been collected at this time, because the heap was full. */
  collected(atMs: number): void {
    if (atMs - this.#collectedMs < refillMs) {
      this.#mode = 'fast';
      this.#calm = 0;
    }
    this.#collectedMs = atMs;
  }

  /** @param heldBytes what the heap holds. */
  modeWith(heldBytes: number): HeapMode {
    return heldBytes > thriftyBytesMax ? 'fast' : this.#mode;
  }
}

/** Whether the young generation may become twice as large as it is. */
export function mayYoungGrow(youngBytes: number, heldBytes: number): boolean {
  return youngBytes * 2 <= Math.min(Math.max(youngBytesLeast, heldBytes * youngShareMax), youngBytesMax);
}

/** `NODE_PERFORMANCE_GC_MAJOR` */
const majorKind = 4;

function isOfEverything(collection: object): boolean {
  return (collection as { readonly detail: { readonly kind: number } }).detail.kind === majorKind;
}

/**
 * Follows the load of this process until it ends; keeps no process alive. The first look makes the heap small: thrift
 * from the first moment would cost a tenth of the start. Measured: 149 → 91 MB with Node.js 24 beside 30 containers.
 */
export function followLoad(aim: HeapAim): void {
  const v8 = process.getBuiltinModule('node:v8');
  const policy = new HeapPolicy();
  let inForce: readonly string[] = [];
  let before = performance.eventLoopUtilization();
  const nodeMajor = Number.parseInt(process.versions.node);
  const once = cleanUpOnce[nodeMajor];
  if (once !== undefined) v8.setFlagsFromString(once);
  const decide = (): void => {
    const young = v8.getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space');
    const { used_heap_size: heldBytes } = v8.getHeapStatistics();
    const mayGrow = mayYoungGrow(young?.space_size ?? 0, heldBytes);
    const mode = aim === 'short pauses' ? 'fast' : policy.modeWith(heldBytes);
    const flags = [...flagsOf(mode, nodeMajor), `--semi-space-growth-factor=${mayGrow ? 2 : 1}`];
    for (const flag of flags) if (!inForce.includes(flag)) v8.setFlagsFromString(flag);
    inForce = flags;
  };
  // The young generation may double with each collection, and there are dozens of them between two looks when much comes.
  const collections = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) if (isOfEverything(entry)) policy.collected(entry.startTime);
    decide();
  });
  setInterval(() => {
    const now = performance.eventLoopUtilization();
    policy.observe(performance.eventLoopUtilization(now, before).utilization);
    before = now;
    if (inForce.length === 0) collections.observe({ type: 'gc' });
    decide();
  }, lookMs).unref();
}
