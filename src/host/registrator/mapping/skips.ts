/** Defines why a port or a whole container is not registered, and builds the list of these reasons for an explanation. */
import { type ContainerPort, parsePorts } from '../container/container-port.ts';
import { skippedMax } from '../container/per-container-limits.ts';
import type { Setting, Skipped } from './decisions.ts';

type SkipKind =
  /** A label, an option or the container's role excludes it. */
  | 'excluded'
  /** The label selector excludes it. */
  | 'unselected'
  | 'no-network'
  | 'no-ports'
  | 'unpublished'
  /** The port is published only on a loopback address. */
  | 'loopback'
  | 'no-address'
  | 'no-cluster-port'
  /** The service is invalid or exceeds a limit. */
  | 'invalid';

export interface SkipReason extends Pick<Skipped, 'reason' | 'hint' | 'set'> {
  readonly kind: SkipKind;
  /** The user has chosen this or there is nothing to register, so it is not reported as a problem. */
  readonly isIntentional: boolean;
}

export interface Skip extends SkipReason {
  /** `80/tcp`, or "" for the whole container. */
  readonly port: string;
}

/** Returns the reason for a skip that the user has not chosen. */
export function problem(
  kind: SkipKind,
  { reason, hint, set = [] }: { readonly reason: string; readonly hint: string; readonly set?: readonly Setting[] },
): SkipReason {
  return { kind, reason, hint, set, isIntentional: false };
}

/** Returns the reason for a skip that a label, an option or the container's role asks for. */
export function exclusion(reason: string, hint: string, ...set: readonly Setting[]): SkipReason {
  return { kind: 'excluded', reason, hint, set, isIntentional: true };
}

export interface SkipReport {
  readonly skipped: readonly Skipped[];
  /** The entries of `skipped` that are logged at info level. The others are logged at debug level. */
  readonly notableSkips: readonly Skipped[];
}

/** Converts skips to the records that the API and other agents get. */
export function reportSkips(skips: readonly Skip[]): SkipReport {
  const skipped = skips.map(({ port, reason, hint, set, isIntentional }) => ({
    port,
    reason,
    hint,
    set,
    meant: isIntentional,
  }));
  return { skipped, notableSkips: skipped.filter((_, index) => isNotable(skips[index]!)) };
}

/** Unpublished ports are too common to be notable, and an intentional skip is notable only if a setting overrides it. */
function isNotable({ kind, isIntentional, set }: Skip): boolean {
  return kind !== 'unpublished' && !(isIntentional && set.length === 0);
}

/** The minimum number of consecutive ports with the same skip reason that are reported as a range. */
const rangeLengthMin = 10;

/** Merges consecutive skipped ports into ranges, because media servers can expose ten thousand ports. */
export class SkipList {
  readonly #merged: Skip[] = [];
  /** The latest consecutive ports with the same explanation. */
  #run: Skip[] = [];
  #lastPort: ContainerPort | undefined;

  /** Whether the list has more entries than an explanation may show, so that further skips need not be added. */
  get isFull(): boolean {
    return this.#merged.length > skippedMax;
  }

  add(skip: Skip): void {
    const [port] = parsePorts(skip.port);
    if (!this.#continuesRun(skip, port)) {
      this.#merged.push(...mergeRun(this.#run));
      this.#run = [];
    }
    this.#run.push(skip);
    this.#lastPort = port;
  }

  entries(): readonly Skip[] {
    return [...this.#merged, ...mergeRun(this.#run)];
  }

  /** A range shows the texts of its first port, so the texts of the others may differ only in the port number. */
  #continuesRun(skip: Skip, port: ContainerPort | undefined): boolean {
    const last = this.#run.at(-1);
    const lastPort = this.#lastPort;
    if (last === undefined || lastPort === undefined) return false;
    return (
      port?.port === lastPort.port + 1 &&
      port.protocol === lastPort.protocol &&
      last.reason === skip.reason &&
      last.hint.replaceAll(String(lastPort.port), '') === skip.hint.replaceAll(String(port.port), '')
    );
  }
}

function mergeRun(run: readonly Skip[]): readonly Skip[] {
  if (run.length < rangeLengthMin) return run;
  const first = run[0]!;
  const [from, protocol] = first.port.split('/');
  const range = `${from}-${run.at(-1)!.port.split('/')[0]}`;
  const set = first.set.map((setting): Setting => ({
    ...setting,
    name: setting.name.replace(`_${from}_`, `_${range}_`).replace(`${from}/`, `${range}/`),
    ...(setting.what === 'port' && setting.value !== '' && { value: range }),
    ...(setting.name === 'SERVICE_CLUSTER_PORTS' && { value: setting.value!.replace(/\d+$/, range) }),
  }));
  return [{ ...first, port: `${range}/${protocol}`, set }];
}
