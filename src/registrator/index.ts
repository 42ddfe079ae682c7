export type { RegisteredService, IdOwners, OtherChecks, RegistrationBackend } from './backend.ts';
export { groupByCause, type Cause, causeKey, compare, type Comparison, type Difference } from './compare/compare.ts';
export { managedCheckTtlMs, type ManagedCheck, isContainerCheckId } from './mapping/checks.ts';
export { type ContainerExplanation, type Explanation, formatExplanation, type ServiceExplanation } from './explain.ts';
export type { ContainerFacts } from './engine/container-facts.ts';
export { mapContainer, type Mapping } from './mapping/map-container.ts';
export type { DesiredService } from './mapping/service-builder.ts';
export {
  type HostAddress,
  checkTargets,
  type CheckTarget,
  healthStartingStatuses,
  type DeregisterMode,
  nameSources,
  type NameSource,
  namingPolicies,
  type NamingPolicy,
  parseDeregisterMode,
  type RegistratorOptions,
  registratorOptions,
  stopReactions,
  type StopReaction,
} from './options.ts';
export { splitSelector, splitSelectorFlag } from './labels/selector.ts';
export type { ConnectionStatus } from './reconcile/connection-status.ts';
export { metaKeys, type Ownership, ownershipOf } from './reconcile/ownership.ts';
export type { Decision, Setting, Skipped } from './mapping/decisions.ts';
export {
  createRegistrator,
  type Registrator,
  type RegistratorDeps,
  type RegistratorStatus,
  type StopMode,
} from './reconcile/reconciler.ts';
export { createDryRunner, type DryRun, type MappedContainer } from './compare/dry-run.ts';
export { type Settings, settingsOf, validateRegistratorOptions } from './settings.ts';
