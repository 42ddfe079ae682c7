export type { HeldService, Holders, OtherChecks, RegistrationBackend } from './backend.ts';
export { byCause, type Cause, causeOf, compare, type Comparison, type Difference } from './compare.ts';
export { fedTtlMs, type FedCheck, isContainerCheckId } from './checks.ts';
export { type ContainerExplanation, type Explanation, formatExplanation, type ServiceExplanation } from './explain.ts';
export type { ContainerFacts } from './facts.ts';
export { mapContainer, type Mapping } from './mapping.ts';
export type { DesiredService } from './service-builder.ts';
export {
  type HostAddress,
  checkTargets,
  type CheckTarget,
  healthStartings,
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
export { splitSelector, splitSelectorFlag } from './label-selector.ts';
export type { LinkStatus } from './links.ts';
export { metaKeys, type Ownership, ownershipOf } from './ownership.ts';
export type { Decision, Setting, Skipped } from './reasons.ts';
export {
  createRegistrator,
  type Registrator,
  type RegistratorParts,
  type RegistratorStatus,
  type StopMode,
} from './registrator.ts';
export { createSurveyor, type Survey, type Surveyed } from './survey.ts';
export { type Settings, settingsOf, validateRegistratorOptions } from './settings.ts';
