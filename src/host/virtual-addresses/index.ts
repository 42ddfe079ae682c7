export { HostPrograms } from './host-programs.ts';
export { removeRules } from './removal.ts';
export { readProbeRecord } from './table/probe-records.ts';
export { VirtualAddresses, type VirtualAddressesOptions } from './virtual-addresses.ts';
