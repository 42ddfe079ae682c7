export { type Replicator, ReplicatorRunner } from './replicators.ts';
export { Replication } from './replication.ts';
