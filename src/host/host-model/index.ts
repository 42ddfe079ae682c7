export { type HostContainer, runOf } from './containers.ts';
export { HostModel, type HostSnapshot } from './host-model.ts';
export { allowsNeighbors, defaultBridges } from './networks.ts';
export { isHardwareAddress, isValidPort, unknownRun } from './registrations.ts';
