/**
 * Sends metrics as statsd or DogStatsD datagrams (`statsd_address`, `dogstatsd_addr`). Lines are batched into datagrams
 * that fit an Ethernet frame, and lost datagrams are not resent.
 *
 * `hot-shots` is not used, because it brings its own sockets, timers and naming, and formatting a line is trivial.
 */
import { createSocket, type SocketOptions } from 'node:dgram';
import { connect, type LookupFunction, type Socket } from 'node:net';
import type { Clock, MetricLabels, Timer } from '../../base/interfaces/index.ts';
import { portMax } from '../../base/lib/index.ts';
import type { MetricExporter } from './interval-aggregation.ts';

/** The maximum payload, in bytes. With headers it fits an MTU of 1500, and also the 1450 of overlay networks. */
const datagramBytesMax = 1400;
/** The maximum batching delay, in ms. */
const flushMs = 100;

export interface StatsdOptions {
  readonly clock: Clock;
  readonly send: (datagram: string) => void;
  /** Enables DogStatsD, in which labels become tags. These tags (`dogstatsd_tags`) are added to every line. */
  readonly dogTags?: readonly string[];
}

/**
 * Creates an exporter that writes `name:value|c`, `|g` and `|ms` lines. Plain statsd has no labels, so label values are
 * appended to the name.
 */
export function createStatsdExporter({ clock, send, dogTags }: StatsdOptions): MetricExporter & { flush(): void } {
  let waiting = '';
  let timer: Timer | undefined;

  const flush = (): void => {
    timer?.cancel();
    timer = undefined;
    if (waiting !== '') send(waiting);
    waiting = '';
  };
  const emit = (name: readonly string[], value: number, type: 'c' | 'g' | 'ms', labels: MetricLabels): void => {
    const parts = dogTags ? name : [...name, ...labels.map((label) => label.value)];
    const tags = dogTags ? [...dogTags, ...labels.map((label) => `${label.name}:${label.value}`)] : [];
    const suffix = tags.length === 0 ? '' : `|#${tags.map(cleanTag).join(',')}`;
    const line = `${parts.map(clean).join('.')}:${value.toFixed(6)}|${type}${suffix}\n`;
    if (waiting !== '' && Buffer.byteLength(waiting) + Buffer.byteLength(line) > datagramBytesMax) flush();
    waiting += line;
    timer ??= clock.after(flushMs, flush);
  };
  return {
    count: (name, value, labels) => emit(name, value, 'c', labels),
    gauge: (name, value, labels) => emit(name, value, 'g', labels),
    sample: (name, value, labels) => emit(name, value, 'ms', labels),
    flush,
  };
}

/** Replaces the protocol's separator characters in names and values. */
const clean = (part: string): string => part.replaceAll(/[:|@#\s]/g, '_');
const cleanTag = (tag: string): string => tag.replaceAll(/[|,\s]/g, '_');

/** The write buffer limit for a stalled statsite server, in bytes. Further lines are dropped. */
const statsiteBytesMax = 1024 * 1024;

/**
 * Opens a TCP sender for statsd lines to `host:port` (`statsite_address`). After a failure, the next send reconnects,
 * and the lines in between are lost. The socket does not keep the process alive.
 */
export function openStatsiteSocket(
  address: string,
  lookup?: LookupFunction,
): { send(lines: string): void; close(): void } {
  const { host, port } = endpointOf(address);
  let socket: Socket | undefined;
  return {
    send: (lines) => {
      if (socket === undefined) {
        const opened = connect({ host, port, lookup });
        opened.unref();
        opened.on('error', () => {});
        opened.on('close', () => (socket = undefined));
        // Data from the server is discarded. It must be read, or the socket would not report that the server has closed
        // the connection.
        opened.resume();
        socket = opened;
      }
      if (socket.writableLength < statsiteBytesMax) socket.write(lines);
    },
    close: () => socket?.destroy(),
  };
}

/** @throws Error if the port is invalid. Node.js would otherwise throw in every operation that records a metric. */
function endpointOf(address: string): { readonly host: string; readonly port: number } {
  const [, host = '127.0.0.1', port = '8125'] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [undefined, address];
  if (Number(port) < 1 || Number(port) > portMax) {
    throw new Error(`telemetry: the port of the metrics server "${address}" must be between 1 and 65535`);
  }
  return { host, port: Number(port) };
}

/** A UDP sender to `host:port`; errors are ignored. The socket does not keep the process alive. */
export function openStatsdSocket(
  address: string,
  lookup?: LookupFunction,
): { send(datagram: string): void; close(): void } {
  const { host, port } = endpointOf(address);
  const family = host.includes(':') ? 6 : 4;
  const options: SocketOptions = { type: `udp${family}` };
  if (lookup !== undefined) {
    options.lookup = (name, _family, callback) =>
      lookup(name, { family }, (error, ip) => callback(error, ip as string, family));
  }
  const socket = createSocket(options);
  socket.unref();
  socket.on('error', () => {});
  let isOpen = true;
  return {
    send: (datagram) => {
      // The batching timer can fire after shutdown, and a closed socket would throw.
      if (isOpen) socket.send(datagram, port, host, () => {});
    },
    close: () => {
      isOpen = false;
      socket.close();
    },
  };
}
