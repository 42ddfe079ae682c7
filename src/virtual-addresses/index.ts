export { VirtualAddresses, type VirtualAddressesOptions } from './virtual-addresses.ts';
