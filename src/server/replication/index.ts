export { type Followed, Followers } from './replicators.ts';
export { Replication } from './replication.ts';
