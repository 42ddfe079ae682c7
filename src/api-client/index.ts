export {
  AgentClient,
  AgentConnectionError,
  type ClientQuery,
  orMissing,
  UnexpectedResponseError,
} from './agent-client.ts';
export { listCaFiles } from './ca-directory.ts';
export { type ClientFlags, type ClientOptions, goFileError, resolveClientOptions } from './client-options.ts';
export { goNetError } from './go-net-error.ts';
export { acquireLock, type HeldLock, lockDelayMsDefault, lockDelayMsMax, lockDelayMsMin } from './lock/acquire.ts';
export { lockKey } from './lock/protocols.ts';
export { serviceRegistrationBody } from './service-registration-body.ts';
export { createKvBackend, type KvBackend } from './registrator-kv-backend.ts';
export { createHttpBackend } from './registrator-http-backend.ts';
export { queryWatch, runWatch, type WatchPlan, watchPlan } from './watch-plan.ts';
export { RemoteExecution, type RemoteExecEvent } from './remote-exec.ts';
export { normalizeKey } from './kv-key-normalization.ts';
