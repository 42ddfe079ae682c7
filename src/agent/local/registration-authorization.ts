/**
 * Authorizes changes to the agent's services and checks: ACL permissions first, then the script check setting. The
 * registry calls it in the same tick in which it applies the change, so the owner of an ID cannot change in between.
 */
import { AgentRequestError } from '../../http/index.ts';
import {
  type CheckDefinition,
  checkTypeOf,
  consulServiceId,
  consulServiceName,
  type NodeService,
} from '../../base/model/index.ts';
import {
  type Authorizer,
  missingPermission,
  type RegistrationChange,
  type RegistrationView,
} from '../../cluster/server/index.ts';
import type { CheckRegistration } from './definition-conversion.ts';
import { scriptCheckProblem } from './file-definition-validation.ts';
import type { LocalState, Origin } from './local-state.ts';
import { sidecarIdOf } from './sidecar.ts';

/** Whether the HTTP API and the configuration files may register script checks and Docker checks. */
export interface ScriptPermissions {
  readonly fromApi: boolean;
  readonly fromFiles: boolean;
}

/** All changes that one request makes, including those of nested definitions. */
export interface LocalChanges {
  readonly services?: readonly NodeService[];
  readonly checks?: readonly CheckRegistration[];
  readonly removedServiceIds?: readonly string[];
  /** The IDs of the checks that the request removes or gives a new status. */
  readonly changedCheckIds?: readonly string[];
}

const remoteScriptsDisabled =
  "Scripts are disabled on this agent from remote calls; to enable, configure 'enable_script_checks' to true";

export class RegistrationAuthorization {
  readonly #state: LocalState;
  readonly #nodeName: string;
  readonly #scripts: ScriptPermissions;
  readonly #view: RegistrationView;

  constructor(state: LocalState, options: { readonly nodeName: string; readonly scripts: ScriptPermissions }) {
    this.#state = state;
    this.#nodeName = options.nodeName;
    this.#scripts = options.scripts;
    this.#view = {
      nodeName: () => options.nodeName,
      nodeNameById: () => undefined,
      serviceNames: (_, id) => [
        ...state.servicesIgnoringCase(id).map(({ service }) => service.Service),
        // The `consul` service is added explicitly, because the leader registers it and the local state does not
        // contain it.
        ...(id.toLowerCase() === consulServiceId ? [consulServiceName] : []),
      ],
      checkServiceIds: (_, id) => state.checksIgnoringCase(id).map(({ check }) => check.ServiceID),
    };
  }

  /**
   * Authorizes the changes of one request.
   * @param authorizer the caller's permissions. It is null if ACLs are disabled. It is also null for configuration
   * files and containers, whose tokens the servers check during the sync.
   * @throws AgentRequestError 403 for a missing permission, 500 for a script check that the configuration forbids.
   */
  admit(changes: LocalChanges, origin: Origin, authorizer: Authorizer | null): void {
    const missing = authorizer === null ? undefined : missingPermission(authorizer, this.#view, this.#list(changes));
    if (missing !== undefined) {
      throw new AgentRequestError(403, `Permission denied: Missing ${missing.right} on ${missing.name}`);
    }
    for (const { definition } of changes.checks ?? []) {
      const problem = this.scriptCheckProblem(definition, origin);
      if (problem !== undefined) throw new AgentRequestError(500, problem);
    }
  }

  /** Returns the reason why the configuration forbids this check, or undefined if the check is allowed. */
  scriptCheckProblem(definition: CheckDefinition, origin: Origin): string | undefined {
    const type = checkTypeOf(definition);
    if (type !== 'script' && type !== 'docker') return undefined;
    // The registrator's Docker checks are always allowed, because they run inside the container that defines them and
    // have only that container's privileges.
    if (origin === 'registrator' && type === 'docker') return undefined;
    if (origin === 'file') return scriptCheckProblem(definition, this.#scripts.fromFiles);
    return this.#scripts.fromApi ? undefined : remoteScriptsDisabled;
  }

  *#list(changes: LocalChanges): Generator<RegistrationChange, void> {
    const node = this.#nodeName;
    for (const service of changes.services ?? []) yield { kind: 'set-service', node, service };
    for (const { check, definition } of changes.checks ?? []) {
      const aliasServiceId = definition.aliasNode ? '' : (definition.aliasService ?? '');
      yield { kind: 'set-check', node, checkId: check.CheckID, serviceId: check.ServiceID, aliasServiceId };
      // A check with `deregister_critical_service_after` can remove its service and the service's sidecar, so the
      // caller also needs permission to delete the sidecar.
      const sidecarId = sidecarIdOf(check.ServiceID);
      if ((definition.deregisterCriticalServiceAfterMs ?? 0) > 0 && this.#state.isSidecar(sidecarId)) {
        yield { kind: 'delete-service', node, serviceId: sidecarId };
      }
    }
    for (const serviceId of changes.removedServiceIds ?? []) yield { kind: 'delete-service', node, serviceId };
    for (const checkId of changes.changedCheckIds ?? []) yield { kind: 'delete-check', node, checkId };
  }
}
