export { type Replicator, ReplicatorRunner } from './replicator-runner.ts';
export { Replication } from './replication.ts';
