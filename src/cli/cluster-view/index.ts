/** Reads and explains all hosts of a datacenter, for `ps -cluster`, `ps NAME`, `doctor -cluster` and `doctor NAME`. */
export { diagnoseCall } from './calls/call-diagnosis.ts';
export { probeCall, type ProbeRequest } from './calls/call-probe.ts';
export { diagnoseCluster } from './cluster-diagnosis.ts';
export { findName, listCluster } from './cluster-listing.ts';
export { findDeadResolversOf } from './dead-resolvers.ts';
export { diagnosisJson, diagnosisLines } from './diagnosis.ts';
export { findMixedImages } from './mixed-images.ts';
export { type Connection, tryConnection } from './probes.ts';
