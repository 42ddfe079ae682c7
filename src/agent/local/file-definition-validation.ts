/**
 * Validates the services and checks of configuration files before any of them is registered. The validation considers
 * the state that would result from them. Start-up, reload and the `validate` command all use it.
 */
import type { Config } from '../../base/config/index.ts';
import { ShardedSet } from '../../base/lib/index.ts';
import {
  type CheckDefinition,
  checkDefinitionProblem,
  checkTypeOf,
  type ServiceDefinition,
  serviceDefinitionProblem,
  taggedAddressesProblem,
} from '../../base/model/index.ts';
import type { LocalService } from './local-state.ts';
import { sidecarIdOf, sidecarOf } from './sidecar.ts';

const scriptsDisabled =
  "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true";

export interface DefinitionProblem {
  readonly text: string;
  /** The path of the definition in the configuration, such as `services[2]`. */
  readonly key: string;
}

/** Returns the reason why a check from a configuration file is not allowed, if there is one. */
export function scriptCheckProblem(check: CheckDefinition, scripts: boolean): string | undefined {
  const type = checkTypeOf(check);
  return !scripts && (type === 'script' || type === 'docker') ? scriptsDisabled : undefined;
}

/** The settings that decide which definitions are valid. They change only with a restart. */
export interface FileRules {
  /** Whether checks from configuration files may run programs. */
  readonly scripts: boolean;
  readonly sidecarPorts: { readonly min: number; readonly max: number };
}

export function fileRulesOf({ enableLocalScriptChecks, ports }: Config): FileRules {
  return { scripts: enableLocalScriptChecks, sidecarPorts: { min: ports.sidecarMin, max: ports.sidecarMax } };
}

export interface FileContext extends FileRules {
  /** The services that are registered now, from any origin. */
  readonly registered: ReadonlyMap<string, LocalService>;
  /**
   * Whether an already registered sidecar keeps its automatically assigned port. It does after a reload, but not after
   * a restart.
   */
  readonly keepsPorts: boolean;
  /** Returns whether a check may refer to this service although it is neither registered nor defined in a file. */
  readonly isExpected: (serviceId: string) => boolean;
}

export interface FilePlan {
  /** The IDs of the services and sidecars that the files define. */
  readonly serviceIds: Pick<ReadonlySet<string>, 'has'>;
  /** The sidecar of each service, at the same index as the service. */
  readonly sidecars: readonly (ServiceDefinition | undefined)[];
}

/** The IDs of the services and sidecars that the files define. Yields after each service. */
export function* collectFileServiceIds(services: readonly ServiceDefinition[]): Generator<void, ShardedSet<string>> {
  const ids = new ShardedSet<string>();
  for (const { id, name, connect } of services) {
    ids.add(id || name);
    if (connect?.sidecarService !== undefined) ids.add(sidecarIdOf(id || name));
    yield;
  }
  return ids;
}

/**
 * Validates the definitions and assigns the sidecar ports. Returns the first problem, or a plan that can be applied
 * without failing. Yields after each definition.
 */
export function* planFileDefinitions(
  services: readonly ServiceDefinition[],
  checks: readonly CheckDefinition[],
  context: FileContext,
): Generator<void, FilePlan | DefinitionProblem> {
  const serviceIds = yield* collectFileServiceIds(services);
  const others = yield* collectRemainingServices(context.registered, serviceIds);
  const currentPort = ({ id, name }: ServiceDefinition): number | undefined =>
    context.keepsPorts ? context.registered.get(sidecarIdOf(id || name))?.service.Port : undefined;
  const used = new Set<number | undefined>(others.ports);
  for (const service of services) {
    const sidecar = service.connect?.sidecarService;
    used.add(service.port);
    if (sidecar !== undefined) used.add(sidecar.port || currentPort(service));
    yield;
  }
  const sidecars: (ServiceDefinition | undefined)[] = [];
  for (const [index, service] of services.entries()) {
    const toProblem = (problem: string): DefinitionProblem => ({
      text: `Failed to register service "${service.name}": ${problem}`,
      key: `services[${index}]`,
    });
    const problem = serviceProblem(service, context.scripts);
    if (problem !== undefined) return toProblem(problem);
    const sidecar = sidecarOf(service, { ...context.sidecarPorts, used, current: currentPort(service) });
    if (typeof sidecar === 'string') return toProblem(sidecar);
    used.add(sidecar?.port);
    sidecars.push(sidecar);
    yield;
  }
  for (const [index, check] of checks.entries()) {
    const { serviceId: id = '' } = check;
    const hasOwner = id === '' || serviceIds.has(id) || others.ids.has(id) || context.isExpected(id);
    const problem =
      checkDefinitionProblem(check) ??
      scriptCheckProblem(check, context.scripts) ??
      (hasOwner ? undefined : `ServiceID "${id}" does not exist`);
    if (problem !== undefined) {
      return {
        text: `Failed to register check '${check.name ?? check.id ?? ''}': ${problem}`,
        key: `checks[${index}]`,
      };
    }
    yield;
  }
  return { serviceIds, sidecars };
}

function serviceProblem(service: ServiceDefinition, scripts: boolean): string | undefined {
  const checks = [...(service.checks ?? []), ...(service.connect?.sidecarService?.checks ?? [])];
  return (
    serviceDefinitionProblem(service) ??
    taggedAddressesProblem(service.taggedAddresses ?? {}) ??
    checks.map((check) => scriptCheckProblem(check, scripts)).find(Boolean)
  );
}

/**
 * Collects the services that stay registered after the configuration files are applied. These services came from the
 * API or the registrator, and the files do not replace or remove them.
 */
function* collectRemainingServices(
  registered: FileContext['registered'],
  fileIds: FilePlan['serviceIds'],
): Generator<void, { readonly ids: ShardedSet<string>; readonly ports: ReadonlySet<number> }> {
  // These sidecars are about to be removed, because their services are no longer in the configuration files. A sidecar
  // is removed with its service even if it was registered through the API.
  const removedSidecars = new ShardedSet<string>();
  for (const [id, { origin }] of registered) {
    if (origin === 'file' && !fileIds.has(id)) removedSidecars.add(sidecarIdOf(id));
    yield;
  }
  const ids = new ShardedSet<string>();
  const ports = new Set<number>();
  for (const [id, { origin, service }] of registered) {
    yield;
    const isRemoved = service.LocallyRegisteredAsSidecar === true && removedSidecars.has(id);
    if (origin === 'file' || fileIds.has(id) || isRemoved) continue;
    ids.add(id);
    ports.add(service.Port);
  }
  return { ids, ports };
}
