export { AgentClient, AgentConnectionError, type ClientQuery, UnexpectedResponseError } from './agent-client.ts';
export { type ClientFlags, type ClientOptions, goFileError, resolveClientOptions } from './client-options.ts';
export { goNetError } from './go-net-error.ts';
export { acquireLock, type HeldLock } from './lock/acquire.ts';
export { lockKey } from './lock/protocols.ts';
export { serviceRegistrationBody } from './service-registration.ts';
export { createHttpBackend } from './registration-backend.ts';
export { queryWatch, runWatch, type WatchPlan, watchPlan } from './watch-plan.ts';
export { RemoteExecution, type RemoteExecEvent } from './remote-exec.ts';
