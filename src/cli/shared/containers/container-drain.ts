/** The steps of `portolan drain` for a set of containers on one agent. */
import type { AgentClient } from '../../../api-client/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';
import {
  drainReason,
  type NodeService,
  obsoleteDrainIn,
  portWaitIn,
  splitMaintenanceNotes,
} from '../../../base/model/index.ts';
import { catalogInstanceOf, reportsInferredState } from '../../../host/registrator/index.ts';
import { count, type Instance } from '../../../views/index.ts';
import { attempt, CliError } from '../../command.ts';
import { printable } from '../../host-view/index.ts';
import {
  containerOf,
  type ContainerServices,
  findContainerServices,
  listAgentServices,
  readOpenConnections,
} from '../services/container-service-lookup.ts';
import {
  type AgentChecks,
  endDrain,
  listAgentChecks,
  maintenanceReasonOf,
  setMaintenance,
} from '../services/maintenance.ts';
import { countInstances, isDiscoverable, pollUntilClear, readInstances } from '../services/service-health.ts';

/** The instances of the containers' services on all hosts, by service name. */
export type Instances = ReadonlyMap<string, readonly Instance[]>;

interface ContainerDrainDeps {
  readonly agent: AgentClient;
  readonly clock: Clock;
  /** The time limit of each step that waits for the agent or the servers, in ms. */
  readonly timeoutMs: number;
  readonly out: (line: string) => void;
}

const describeError = (id: string): string => `Error changing the maintenance mode of ${printable(id)}`;

export class ContainerDrain {
  readonly #deps: ContainerDrainDeps;
  readonly #containers: readonly ContainerServices[];
  readonly #services: readonly NodeService[];
  /** The IDs of the services that were not drained before {@link start}. */
  readonly #changedIds: string[] = [];

  constructor(deps: ContainerDrainDeps, containers: readonly ContainerServices[]) {
    this.#deps = deps;
    this.#containers = containers;
    this.#services = containers.flatMap(({ services }) => services);
  }

  async start(note: string | undefined): Promise<void> {
    const { agent, clock, out } = this.#deps;
    const checks = await attempt('Error getting checks', listAgentChecks(agent));
    for (const { services, startedAt } of this.#containers) {
      // A drain ends automatically if the container's start time is later than the drain's timestamp. This host's clock
      // may be behind the Docker daemon's, which could end the drain at once. The timestamp is therefore at least the
      // container's last start time.
      const reason = drainReason(Math.max(clock.wallMs(), Date.parse(startedAt) || 0), note);
      for (const { ID } of services) {
        await attempt(describeError(ID), setMaintenance(agent, ID, reason));
        if (splitMaintenanceNotes(maintenanceReasonOf(checks, ID)).drain === undefined) this.#changedIds.push(ID);
        out(`Draining ${printable(ID)}`);
      }
    }
  }

  /** Reverses {@link start}. */
  async rollBack(): Promise<void> {
    const checks = await attempt('Error getting checks', listAgentChecks(this.#deps.agent));
    for (const id of this.#changedIds) await this.#endDrain(checks, id);
  }

  /**
   * Ends a drain, and clears a stop or a restart loop that the registrator has inferred. Maintenance mode that was
   * enabled in another way is kept.
   */
  async undo(): Promise<void> {
    const { agent, out } = this.#deps;
    const checks = await attempt('Error getting checks', listAgentChecks(agent));
    const inferred = new Map(
      Object.values(checks)
        .filter(reportsInferredState)
        .map((each) => [each.ServiceID, each]),
    );
    for (const { ID } of this.#services) {
      const { maintenance, drain } = splitMaintenanceNotes(maintenanceReasonOf(checks, ID));
      const state = inferred.get(ID);
      if (state !== undefined) {
        await attempt(
          `Error clearing the state of ${printable(ID)}`,
          agent.ok('PUT', `/v1/agent/check/deregister/${state.CheckID}`),
        );
        out(`${printable(ID)}: cleared the state "${printable(state.Output.split(';', 1)[0]!)}"`);
      }
      await this.#endDrain(checks, ID);
      if (maintenance !== undefined)
        out(`${printable(ID)} stays in maintenance mode; end it with "portolan maint -disable"`);
      else if (drain !== undefined) out(`${printable(ID)} is no longer drained`);
      else if (state === undefined) out(`${printable(ID)} is not drained`);
    }
  }

  /** Reads the instances before the drain starts. */
  readInstances(): Promise<Instances> {
    return this.#poll((problem) => `Cannot count the healthy instances, so nothing was drained: ${problem}`);
  }

  /**
   * Waits until the catalog lists no instance of the containers as discoverable.
   * @throws CliError if the servers do not confirm that in time, or if the drain has ended.
   */
  confirm(): Promise<Instances> {
    return this.#poll(
      (problem) =>
        `The servers did not confirm the drain, so clients may still send requests: ${problem}\nThe drain stays in effect. Run the command again, or reverse it with -undo.`,
      async (instances, signal) => {
        await this.#assertDrained(signal);
        const [name] =
          [...instances].find(([, all]) => all.some((each) => this.#isOwn(each) && isDiscoverable(each))) ?? [];
        return name === undefined ? undefined : `the catalog still lists the instance of ${printable(name)} as healthy`;
      },
    );
  }

  /** Describes a service that has fewer than `minimum` other instances that are healthy and not stopping. */
  findShortage(instances: Instances, minimum: number): string | undefined {
    for (const [name, all] of this.#withoutUnusedPorts(instances)) {
      const left = countInstances(all.filter((each) => !this.#isOwn(each) && catalogInstanceOf(each).isAvailable));
      if (left < minimum)
        return `the service ${printable(name)} has ${count(left, 'other healthy instance')}, and -min-healthy is ${minimum}`;
    }
    return undefined;
  }

  /** Returns a warning for each service whose clients will notice the drain. */
  warningsOf(instances: Instances): string[] {
    return this.#withoutUnusedPorts(instances).flatMap(([name, all]) =>
      all.length > 0 && !all.some(isDiscoverable) ? `the service ${printable(name)} has no healthy instance left` : [],
    );
  }

  /** Describes the open connections of each running container. A drain affects only new connections. */
  async describeConnections(): Promise<readonly string[]> {
    const running = this.#containers.filter(({ isStopped, services }) => !isStopped && services.length > 0);
    const describe = async ({ id, name }: ContainerServices): Promise<string[]> => {
      const open = await readOpenConnections(this.#deps.agent, id);
      if (open === undefined) return [];
      if ('error' in open) return [`The open connections of ${printable(name)} are unknown: ${printable(open.error)}`];
      if (open.count === 0) return [`${printable(name)} has no open connections`];
      return [
        `${printable(name)} still has ${count(open.count, 'open connection')}. Clients keep using open connections until the container closes them.`,
      ];
    };
    return (await Promise.all(running.map(describe))).flat();
  }

  /** Omits the services whose port the containers do not use, because the drain takes no instance from them. */
  #withoutUnusedPorts(instances: Instances): readonly (readonly [string, readonly Instance[]])[] {
    return [...instances].filter(([, all]) => {
      const own = all.filter((each) => this.#isOwn(each));
      return own.length === 0 || own.some(({ Checks }) => portWaitIn(Checks) !== 'unused');
    });
  }

  /** Instances are identified by container ID, because service IDs are unique only within one node. */
  #isOwn({ Service }: Instance): boolean {
    return this.#containers.some(({ id }) => containerOf(Service).startsWith(id));
  }

  /** A drain ends if its container restarts, or if the agent restarts without keeping its services. */
  async #assertDrained(signal: AbortSignal): Promise<void> {
    const { agent } = this.#deps;
    const [listed, checks] = await Promise.all([listAgentServices(agent, signal), listAgentChecks(agent, signal)]);
    for (const { id, name } of this.#containers.filter(({ services }) => services.length > 0)) {
      const now = await findContainerServices(agent, id, listed, signal);
      const isDrained = ({ ID }: NodeService): boolean => {
        const reason = maintenanceReasonOf(checks, ID);
        return (
          reason !== undefined &&
          (splitMaintenanceNotes(reason).maintenance !== undefined ||
            obsoleteDrainIn(reason, now?.startedAt ?? '') === undefined)
        );
      };
      // A running container without services may be registered again at any moment.
      if (now?.isStopped === true || (now !== undefined && now.services.length > 0 && now.services.every(isDrained)))
        continue;
      throw new CliError(
        `The container ${printable(name)} is no longer drained, so clients may send requests to it. The container or the agent was restarted, or the drain was reversed. Run the command again.`,
      );
    }
  }

  async #poll(
    describeFailure: (problem: string) => string,
    findObstacle?: (instances: Instances, signal: AbortSignal) => Promise<string | undefined>,
  ): Promise<Instances> {
    const { agent, clock, timeoutMs } = this.#deps;
    const instances = new Map<string, readonly Instance[]>();
    const problem = await pollUntilClear(clock, timeoutMs, async (signal) => {
      for (const name of new Set(this.#services.map(({ Service }) => Service))) {
        instances.set(name, await readInstances(agent, name, signal));
      }
      return await findObstacle?.(instances, signal);
    });
    if (problem !== undefined) throw new CliError(describeFailure(problem));
    return instances;
  }

  async #endDrain(checks: AgentChecks, id: string): Promise<void> {
    await attempt(describeError(id), endDrain(this.#deps.agent, checks, id));
  }
}
