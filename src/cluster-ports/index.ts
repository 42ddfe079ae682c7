export { type ClusterPortGrant, type ClusterPortRequest, ClusterPorts } from './cluster-ports.ts';
export { ContainerPortList } from './container-port-list.ts';
export { OwnAddresses } from './own-addresses.ts';
