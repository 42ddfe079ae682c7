export { type ClusterPortGrant, type ClusterPortRequest, ClusterPorts } from './cluster-ports.ts';
