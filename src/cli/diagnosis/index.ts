/**
 * Finds the causes of failures, for `doctor`. `trace/` observes a call with `probe/`, `steps/` explains the result, and
 * `containers/` judges one container, and adds what its own HEALTHCHECK and log show.
 * `unchecked/` judges the instances without a check by their socket tables.
 */
export { diagnoseCluster } from './cluster-diagnosis.ts';
export type { ExplainedFailure } from './containers/add-evidence.ts';
export { findDeadResolversOf } from './dead-resolvers.ts';
export { diagnosisJson, diagnosisLines } from './diagnosis.ts';
export { addEvidence, findFailingServices } from './failing-services.ts';
export { findMisconfiguredContainers } from './misconfigured-containers.ts';
export { findMixedImages } from './mixed-images.ts';
export { diagnoseName } from './name-diagnosis.ts';
export { callName, probeCall, type ProbeRequest } from './probe/call-probe.ts';
export { connectMarked } from './probe/marked-connection.ts';
export { type Connection, nodeSystem } from './probe/system.ts';
export { askAgent } from './trace/read-name.ts';
export { describeUncheckedInstances, type UncheckedInstances } from './unchecked/describe-instances.ts';
export { examineUncheckedInstances } from './unchecked/examine-instances.ts';
export { addLogEvidence } from './unchecked/log-evidence.ts';
