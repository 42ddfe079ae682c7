/**
 * gRPC checks: one call of `grpc.health.v1.Health/Check` over HTTP/2. The two messages have one field each and are
 * written by hand. The gRPC library is not used, because it cannot close a connection whose handshake is pending.
 */
import type { ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import type { Clock } from '../ports/index.ts';
import { dialErrorText, splitHostPort } from './dial-error.ts';
import { look } from './network-look.ts';
import type { CheckResult, CheckRunner } from './runner.ts';
import { openHttp2Session } from './target-socket.ts';
import type { CheckTls } from './tls-options.ts';

/** Status codes by number, as Go prints them. */
const codeNames = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
] as const;
/** `HealthCheckResponse.ServingStatus.SERVING`. */
const serving = 1;
/** The port of a target that names none, as in gRPC's name resolution. */
const portDefault = 443;
/** A message starts with a compression flag and a 32-bit length. */
const prefixBytes = 5;
/** A health response has 7 bytes; the rest is room for fields of later versions. */
const responseBytesMax = 64 * 1024;

type CodeName = (typeof codeNames)[number];

/** The gRPC status for the HTTP status of a response that has no `grpc-status`, from gRPC's specification. */
const codesOfHttpStatus: Readonly<Record<number, CodeName>> = {
  400: 'Internal',
  401: 'Unauthenticated',
  403: 'PermissionDenied',
  404: 'Unimplemented',
  429: 'Unavailable',
  502: 'Unavailable',
  503: 'Unavailable',
  504: 'Unavailable',
};

export function grpcRunner(options: {
  /** `host:port[/service]` */
  readonly target: string;
  readonly timeoutMs: number;
  readonly useTls: boolean;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
  readonly userAgent: string;
  readonly tls: CheckTls;
  readonly clock: Clock;
}): CheckRunner {
  const { target, useTls, userAgent } = options;
  const slash = target.indexOf('/');
  const authority = slash < 0 ? target : target.slice(0, slash);
  const service = slash < 0 ? '' : target.slice(slash + 1);
  const address = splitHostPort(authority) ?? splitHostPort(`${authority}:${portDefault}`);
  const onTimeout = (): CheckResult => rpcError('DeadlineExceeded', 'context deadline exceeded');
  return {
    async run(report, signal) {
      if (address === undefined) {
        report(rpcError('Unavailable', `invalid address ${authority}`));
        return;
      }
      await look({ ...options, onTimeout, report, signal }, (end) => {
        const fail = (error: Error): void => end(rpcError('Unavailable', dialErrorText(error, authority)));
        const { session, close } = openHttp2Session(address, useTls ? options : undefined, fail);
        try {
          const stream = session.request({
            ':method': 'POST',
            ':path': '/grpc.health.v1.Health/Check',
            ...(useTls && options.serverName !== undefined && { ':authority': options.serverName }),
            'content-type': 'application/grpc',
            'user-agent': userAgent,
            te: 'trailers',
          });
          stream.on('error', fail);
          readResponse(stream, target, end);
          stream.end(withPrefix(encodeHealthRequest(service)));
        } catch (error) {
          fail(error as Error);
        }
        return close;
      });
    },
  };
}

function rpcError(code: string, description: string): CheckResult {
  return { status: 'critical', output: `rpc error: code = ${code} desc = ${description}` };
}

function withPrefix(message: Buffer): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function readResponse(stream: ClientHttp2Stream, target: string, end: (result: CheckResult) => void): void {
  const chunks: Buffer[] = [];
  let bytes = 0;
  // A response without a message has its status in the headers instead of the trailers.
  let metadata: IncomingHttpHeaders = {};
  const addMetadata = (headers: IncomingHttpHeaders): void => void (metadata = { ...metadata, ...headers });
  stream.on('response', addMetadata).on('trailers', addMetadata);
  stream.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= responseBytesMax) chunks.push(chunk);
    else end(rpcError('ResourceExhausted', `the response is larger than ${responseBytesMax} bytes`));
  });
  stream.on('close', () => {
    try {
      end(resultOf(metadata, Buffer.concat(chunks), target));
    } catch (error) {
      end(rpcError('Internal', (error as Error).message));
    }
  });
}

/** @throws Error for a malformed response. */
function resultOf(metadata: IncomingHttpHeaders, body: Buffer, target: string): CheckResult {
  if (metadata[':status'] === undefined) return rpcError('Unavailable', 'the stream was closed without a response');
  if (metadata['grpc-status'] === undefined) {
    const status = Number(metadata[':status']);
    return rpcError(codesOfHttpStatus[status] ?? 'Unknown', `HTTP status ${status} without a gRPC status`);
  }
  const code = Number.parseInt(String(metadata['grpc-status']), 10);
  if (code !== 0) {
    return rpcError(codeNames[code] ?? `Code(${code})`, percentDecoded(String(metadata['grpc-message'] ?? '')));
  }
  if (body.length < prefixBytes || body[0] !== 0 || body.readUInt32BE(1) !== body.length - prefixBytes) {
    throw new Error('health response: expected one uncompressed message');
  }
  return decodeHealthStatus(body.subarray(prefixBytes)) === serving
    ? { status: 'passing', output: `gRPC check ${target}: success` }
    : { status: 'critical', output: "gRPC application didn't report service healthy" };
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** `message HealthCheckRequest { string service = 1; }` */
export function encodeHealthRequest(service: string): Buffer {
  const name = Buffer.from(service, 'utf8');
  if (name.length === 0) return Buffer.alloc(0);
  return Buffer.concat([Buffer.from([0x0a]), varint(name.length), name]);
}

/** `message HealthCheckResponse { ServingStatus status = 1; }`; other fields are skipped, absent is 0 (UNKNOWN). */
export function decodeHealthStatus(bytes: Uint8Array): number {
  let at = 0;
  let status = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let shift = 0; at < bytes.length; shift += 7) {
      const byte = bytes[at++]!;
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw new Error('health response: message cut off');
  };
  while (at < bytes.length) {
    const key = readVarint();
    const wireType = key & 7;
    if (wireType === 0) {
      const value = readVarint();
      if (key >> 3 === 1) status = value;
    } else if (wireType === 2) {
      const length = readVarint();
      at += length;
    } else if (wireType === 5) at += 4;
    else if (wireType === 1) at += 8;
    else throw new Error(`health response: unknown wire type ${wireType}`);
  }
  return status;
}

function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
  return Buffer.from(bytes);
}
