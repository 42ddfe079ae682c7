export { runOf } from './containers.ts';
export { HostModel, type HostSnapshot } from './host-model.ts';
export { defaultBridges } from './networks.ts';
export { isValidPort, unknownRun } from './registrations.ts';
