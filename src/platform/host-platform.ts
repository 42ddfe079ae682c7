/** The facilities of the operating system that cluster ports, virtual addresses and container DNS use. */
import { stat } from 'node:fs/promises';
import { release } from 'node:os';
import type { DnsSockets } from '../dns/index.ts';
import type { DatagramNetwork, LoopbackProbe, StreamNetwork } from '../base/interfaces/index.ts';
import { UdpLoopbackProbe } from './net/loopback-probe.ts';
import { readNetFile } from './net/no-carrier-interfaces.ts';
import { TcpNetwork } from './net/tcp-network.ts';
import { UdpNetwork } from './net/udp-network.ts';

export interface HostPlatform {
  readonly kernelRelease: string;
  readonly streams: StreamNetwork;
  readonly datagrams: DatagramNetwork;
  readonly loopbackProbe: LoopbackProbe;
  /** Replaces the sockets of container DNS in simulations. */
  readonly dnsSockets?: DnsSockets;
  readonly readNetFile: typeof readNetFile;
  /** Returns the time of a file's last modification, in ms since the epoch, or undefined if it cannot be read. */
  readonly modifiedAtMs: (path: string) => Promise<number | undefined>;
}

export function createHostPlatform(): HostPlatform {
  return {
    kernelRelease: release(),
    streams: new TcpNetwork(),
    datagrams: new UdpNetwork(),
    loopbackProbe: new UdpLoopbackProbe(),
    readNetFile,
    modifiedAtMs: async (path) => (await stat(path).catch(() => undefined))?.mtimeMs,
  };
}
