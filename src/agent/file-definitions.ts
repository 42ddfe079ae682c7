/** What is wrong with the services and checks of configuration files, told before any of them is registered. */
import { WideSet } from '../lib/index.ts';
import {
  type CheckDefinition,
  checkDefinitionProblem,
  checkTypeOf,
  type ServiceDefinition,
  serviceDefinitionProblem,
  taggedAddressesProblem,
} from '../model/index.ts';

const scriptsDisabled =
  "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true";

export interface DefinitionProblem {
  readonly text: string;
  /** The definition as a path of the configuration: `services[2]`. */
  readonly key: string;
}

/** Why a check of a file may not run here. */
export function scriptRefusal(check: CheckDefinition, scripts: boolean): string | undefined {
  const type = checkTypeOf(check);
  return !scripts && (type === 'script' || type === 'docker') ? scriptsDisabled : undefined;
}

/**
 * The work of finding the first one, in turns for each definition.
 * @param scripts whether checks of files may run programs.
 * @param isKnown whether a service has been registered in another way.
 */
export function* findingProblem(
  services: readonly ServiceDefinition[],
  checks: readonly CheckDefinition[],
  scripts: boolean,
  isKnown: (serviceId: string) => boolean,
): Generator<void, DefinitionProblem | undefined> {
  const ids = new WideSet<string>();
  for (const [index, service] of services.entries()) {
    const problem =
      serviceDefinitionProblem(service) ??
      taggedAddressesProblem(service.taggedAddresses ?? {}) ??
      service.checks?.map((check) => scriptRefusal(check, scripts)).find(Boolean);
    if (problem !== undefined && problem !== null) {
      return { text: `Failed to register service "${service.name}": ${problem}`, key: `services[${index}]` };
    }
    ids.add(service.id || service.name);
    yield;
  }
  for (const [index, check] of checks.entries()) {
    const { serviceId = '' } = check;
    const problem =
      checkDefinitionProblem(check) ??
      scriptRefusal(check, scripts) ??
      (serviceId === '' || ids.has(serviceId) || isKnown(serviceId)
        ? undefined
        : `ServiceID "${serviceId}" does not exist`);
    if (problem !== undefined) {
      return {
        text: `Failed to register check '${check.name ?? check.id ?? ''}': ${problem}`,
        key: `checks[${index}]`,
      };
    }
    yield;
  }
  return undefined;
}
