/**
 * Copies container labels with configured prefixes into tags of the form `name=value`.
 *
 * Traefik's labels need two adjustments, because they were written for its Docker provider. First, they describe the
 * whole container, so only one service gets them; otherwise Traefik would find each router several times and drop it.
 * Second, they name container ports, which are replaced with the ports that are reachable at the registered address.
 */
import type { ContainerInspect } from '../../interfaces/index.ts';
import { labelsOf } from '../engine/container-facts.ts';
import { tagsPerServiceMax, valueLengthMax } from '../per-container-limits.ts';
import type { ContainerNotes } from './container-notes.ts';
import { type Candidate, hostPortsOf } from './ports/service-candidate.ts';

const traefikPrefix = 'traefik.';
const traefikPortLabel = /^traefik\.(http|tcp|udp)\.services\.[^.]+\.loadbalancer\.server\.port$/i;

type Label = readonly [name: string, value: string];

export class LabelTags {
  readonly #common: readonly string[];
  readonly #traefik: readonly Label[];
  readonly #candidates: readonly Candidate[];
  readonly #notes: ContainerNotes;
  /** The port whose first service gets Traefik's labels. */
  #traefikPort: Candidate | undefined;

  /**
   * @param candidates All ports of the container.
   * @param registered The ports that become services, in ascending order.
   */
  constructor(
    inspect: ContainerInspect,
    prefixes: readonly string[],
    { candidates, registered }: Record<'candidates' | 'registered', readonly Candidate[]>,
    notes: ContainerNotes,
  ) {
    const labels = prefixes.length === 0 ? [] : matchingLabels(inspect, prefixes, notes);
    this.#common = labels.filter(([name]) => !name.startsWith(traefikPrefix)).map(tagOf);
    this.#traefik = labels.filter(([name]) => name.startsWith(traefikPrefix));
    this.#candidates = candidates;
    this.#notes = notes;
    if (this.#traefik.length === 0) return;
    const named = this.#traefik.flatMap((label) => portOf(label, registered) ?? []);
    // The Traefik labels go to the port that they name. If they name none, the lowest port is used, as Traefik's Docker
    // provider does.
    this.#traefikPort = named[0] ?? registered.find(({ protocol }) => protocol === 'tcp') ?? registered[0];
  }

  /**
   * Returns the label tags for one service of the port `candidate`. The Traefik labels are returned only once, for the
   * first service of the port that Traefik routes to.
   * @param usesHostPorts The service is registered with a published port, not with the container's port.
   */
  take(candidate: Candidate | undefined, usesHostPorts: boolean): readonly string[] {
    if (candidate === undefined || candidate !== this.#traefikPort) return this.#common;
    this.#traefikPort = undefined;
    return [...this.#common, ...(usesHostPorts ? this.#withHostPorts() : this.#traefik).map(tagOf)];
  }

  /**
   * Returns the Traefik labels with host ports in place of container ports. It returns no labels if a port is not
   * published, because Traefik would then route to another program on the host.
   */
  #withHostPorts(): readonly Label[] {
    const labels: Label[] = [];
    for (const label of this.#traefik) {
      const [name, value] = label;
      if (!traefikPortLabel.test(name)) {
        labels.push(label);
        continue;
      }
      const candidate = portOf(label, this.#candidates);
      const hostPorts = candidate === undefined ? [] : hostPortsOf(candidate.reach);
      if (candidate === undefined || hostPorts.length === 0) {
        this.#notes.add(
          `label ${name}: port ${value} is not published, so the Traefik labels are not copied to tags; publish the port, or set SERVICE_INTERNAL=true`,
        );
        return [];
      }
      labels.push([name, candidate.port === Number(value) ? String(hostPorts[0]) : value]);
    }
    return labels;
  }
}

function tagOf([name, value]: Label): string {
  return `${name}=${value}`;
}

/** Returns the port that a Traefik port label names, as a container port or else as a host port. */
function portOf([name, value]: Label, candidates: readonly Candidate[]): Candidate | undefined {
  const kind = traefikPortLabel.exec(name)?.[1]?.toLowerCase();
  if (kind === undefined) return undefined;
  const protocol = kind === 'udp' ? 'udp' : 'tcp';
  const number = Number(value);
  return (
    candidates.find((each) => each.port === number && each.protocol === protocol) ??
    candidates.find((each) => each.protocol === protocol && hostPortsOf(each.reach).includes(number))
  );
}

/**
 * Returns the labels that have one of the prefixes. It returns none if they exceed a limit, because a Traefik router
 * without its middleware labels could expose a service.
 */
function matchingLabels(
  inspect: ContainerInspect,
  prefixes: readonly string[],
  notes: ContainerNotes,
): readonly Label[] {
  const labels = Object.entries(labelsOf(inspect)).filter(([name]) => prefixes.some((each) => name.startsWith(each)));
  const length = labels.reduce((sum, [name, value]) => sum + name.length + value.length, 0);
  if (labels.length > tagsPerServiceMax || length > valueLengthMax) {
    notes.addImportant(
      `no labels are copied to tags: the limit is ${tagsPerServiceMax} labels with ${valueLengthMax} characters in total`,
    );
    return [];
  }
  return labels.sort(([a], [b]) => (a < b ? -1 : 1));
}
