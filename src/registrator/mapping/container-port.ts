/**
 * A container port as everything here knows it, parsed once. The engine and compose write the same port in several
 * ways: `5433/tcp`, `5433`, a range `7000-7002/udp`; compose hands `expose` to the engine as it was typed.
 */
import { portsMax } from '../limits.ts';

export interface ContainerPort {
  readonly port: number;
  /** Lower case: `tcp`, `udp`, `sctp`. */
  readonly protocol: string;
  /** `80/tcp`, for keys and for people. */
  readonly text: string;
}

const portMax = 65_535;
/** Ports that a message lists. */
const listedMax = 20;

export function containerPort(port: number, protocol = 'tcp'): ContainerPort {
  return { port, protocol, text: `${port}/${protocol}` };
}

/** All ports of one entry; none for what is no port, as the `0/tcp` that engines make of a range they cannot read. */
export function parsePorts(entry: string): readonly ContainerPort[] {
  return parsePortList([entry]);
}

/** The ports of several entries, but at most `max`: one short entry can name 65,535 of them. */
export function parsePortList(entries: readonly string[], max = portsMax): ContainerPort[] {
  const ports: ContainerPort[] = [];
  for (const entry of entries) {
    if (ports.length >= max) break;
    const match = /^(\d+)(?:-(\d+))?(?:\/([a-z]{1,16}))?$/.exec(entry.trim().toLowerCase());
    if (match === null) continue;
    const first = Number(match[1]);
    const last = Number(match[2] ?? first);
    if (first < 1 || last > portMax) continue;
    for (let port = first; port <= last && ports.length < max; port++) ports.push(containerPort(port, match[3]));
  }
  return ports;
}

/** A list of ports for a message. */
export function textOfPorts(ports: readonly ContainerPort[]): string {
  const listed = ports.slice(0, listedMax).map(({ text }) => text);
  return listed.join(', ') + (ports.length > listedMax ? ` and ${ports.length - listedMax} more` : '');
}

/** Whether a port is one of these; media servers have ten thousand. */
export function isAmong(ports: readonly ContainerPort[]): (port: ContainerPort) => boolean {
  const texts = new Set(ports.map(({ text }) => text));
  return ({ text }) => texts.has(text);
}

/** In order of number, then protocol; each port once. */
export function sortPorts<T extends ContainerPort>(ports: Iterable<T>): T[] {
  const byText = new Map<string, T>();
  for (const port of ports) if (!byText.has(port.text)) byText.set(port.text, port);
  return [...byText.values()].sort((a, b) => a.port - b.port || (a.protocol < b.protocol ? -1 : 1));
}
