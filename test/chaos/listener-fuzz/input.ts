/** One generated input, and the ways to deliver it. */
import { connect, type Socket } from 'node:net';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { type Cluster, loopback } from './cluster.ts';

export interface Input {
  /** The listener and the credential, under which the report counts the input. */
  readonly kind: string;
  readonly description: string;
  /** Resolves with whether the server processed the input as a valid message, where the sender can tell. */
  readonly send: (server: TestAgent) => Promise<boolean>;
}

export interface Source {
  /** Yields one input for each string field, with long repetitive text in that field. */
  sweep(): Iterable<Input>;
  next(): Input;
}

/** The largest UDP payload, in bytes. */
export const datagramBytesMax = 65_507;
/** How long the fuzzer waits for a response, in ms. Blocking queries and incomplete messages get none. */
export const responseWaitMs = 300;

export function sendDatagram({ udp }: Cluster, port: number, bytes: Uint8Array): Promise<boolean> {
  return new Promise((resolve, reject) => {
    udp.send(bytes.subarray(0, datagramBytesMax), port, loopback, (error) => (error ? reject(error) : resolve(false)));
  });
}

export const openTcp = (port: number): Socket => connect({ port, host: loopback, noDelay: true }).on('error', () => {});

/** Sends bytes, half-closes the connection, and returns what the server sends until it closes its side. */
export function exchange(socket: Socket, bytes: Uint8Array): Promise<Buffer> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('close', () => resolve(Buffer.concat(chunks)));
    socket.setTimeout(responseWaitMs, () => socket.destroy());
    socket.end(bytes);
    if (socket.closed) resolve(Buffer.alloc(0));
  });
}
