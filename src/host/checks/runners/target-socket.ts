/** Opens the connection of a TCP, HTTP/2 or gRPC check. The check owns the socket, so it can always destroy it. */
import type { ClientHttp2Session } from 'node:http2';
import { connect, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { hostPort } from '../../../base/lib/index.ts';
import { type CheckTls, secureContextOf, serverNameOptions } from './tls-options.ts';

export interface TargetAddress {
  /** An empty host means localhost, as in Go. */
  readonly host: string;
  readonly port: number;
  /** Replaces the system's resolver. */
  readonly lookup?: LookupFunction | undefined;
}

export interface TargetTls {
  readonly tls: CheckTls;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
}

export function connectToTarget(address: TargetAddress, secure: TargetTls | undefined, protocol?: string): Socket {
  const target = {
    host: address.host || 'localhost',
    port: address.port,
    lookup: address.lookup,
    autoSelectFamily: true,
  };
  if (secure === undefined) return connect(target);
  return connectTls({
    ...target,
    secureContext: secureContextOf(secure.tls, secure.skipVerify),
    rejectUnauthorized: !secure.skipVerify,
    ...serverNameOptions(secure.serverName ?? target.host),
    ...(protocol !== undefined && { ALPNProtocols: [protocol] }),
  });
}

/**
 * @param onError is called when the connection fails or closes, possibly more than once.
 * @returns the session and a function that destroys it together with its socket.
 */
export function openHttp2Session(
  address: TargetAddress,
  secure: TargetTls | undefined,
  onError: (error: Error) => void,
): { readonly session: ClientHttp2Session; readonly close: () => void } {
  // The HTTP/2 module is loaded lazily, because most agents have no HTTP/2 check.
  const http2 = process.getBuiltinModule('node:http2');
  const origin = `${secure === undefined ? 'http' : 'https'}://${hostPort(address.host || 'localhost', address.port)}`;
  let socket: Socket | undefined;
  const session = http2.connect(origin, {
    settings: { enablePush: false },
    createConnection: () => (socket = connectToTarget(address, secure, 'h2').on('error', onError)),
  });
  session.on('error', onError).on('close', () => onError(new Error('EOF')));
  return {
    session,
    close() {
      session.destroy();
      // The socket is destroyed too, because the session only half-closes it, which leaves it open during a pending
      // handshake.
      socket?.destroy();
    },
  };
}
