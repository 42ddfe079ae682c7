/** Reads and explains all hosts of a datacenter, for `ps -cluster`, `ps NAME`, `doctor -cluster` and `doctor NAME`. */
export { diagnoseCall } from './call-diagnosis.ts';
export { diagnoseCluster } from './cluster-diagnosis.ts';
export { findName, listCluster } from './cluster-listing.ts';
export { diagnosisJson, diagnosisLines } from './diagnosis.ts';
