/**
 * Words system and connection errors like Go. Users and scripts search logs, check outputs and the output of commands
 * for Consul's texts, such as `dial tcp 127.0.0.1:8500: connect: connection refused`.
 */
import { hostPort } from './host-port.ts';

/** The properties that Node.js sets on system, resolver and TLS errors. */
interface NodeError extends Error {
  readonly code?: string;
  readonly syscall?: string;
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
  readonly reason?: string;
  /** An AggregateError has one error for each address that was tried. */
  readonly errors?: readonly NodeError[];
}

/** Go's texts on Linux. Those of `util.getSystemErrorMap` differ, for example "host is unreachable". */
const errnoTexts: Readonly<Record<string, string>> = {
  E2BIG: 'argument list too long',
  EACCES: 'permission denied',
  EADDRINUSE: 'address already in use',
  EADDRNOTAVAIL: 'cannot assign requested address',
  EAFNOSUPPORT: 'address family not supported by protocol',
  EAGAIN: 'resource temporarily unavailable',
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset by peer',
  EDQUOT: 'disk quota exceeded',
  EFBIG: 'file too large',
  EHOSTUNREACH: 'no route to host',
  EINVAL: 'invalid argument',
  EISDIR: 'is a directory',
  ELOOP: 'too many levels of symbolic links',
  EMFILE: 'too many open files',
  ENETUNREACH: 'network is unreachable',
  ENFILE: 'too many open files in system',
  ENOENT: 'no such file or directory',
  ENOEXEC: 'exec format error',
  ENOMEM: 'cannot allocate memory',
  ENOSPC: 'no space left on device',
  ENOTDIR: 'not a directory',
  EPERM: 'operation not permitted',
  EPIPE: 'broken pipe',
  EROFS: 'read-only file system',
  ETIMEDOUT: 'connection timed out',
};

/** Go's names for the calls that Node.js reports. Node.js reports a failed `bind` of a TCP server as `listen`. */
const syscallNames: Readonly<Record<string, string>> = {
  bind: 'bind',
  connect: 'connect',
  listen: 'bind',
  read: 'read',
  recvmsg: 'read',
  send: 'write',
  write: 'write',
};
/** The errors of creating a socket. Node.js creates it during the first call on it, and reports them under that call. */
const socketCreationCodes: readonly string[] = ['EAFNOSUPPORT', 'EMFILE', 'ENFILE'];

const lookupTexts: Readonly<Record<string, string>> = {
  EAI_AGAIN: 'Temporary failure in name resolution',
  ENOTFOUND: 'no such host',
};

const unknownAuthority = 'x509: certificate signed by unknown authority';
const invalidTime = 'x509: certificate has expired or is not yet valid';
const certificateTexts: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: invalidTime,
  CERT_NOT_YET_VALID: invalidTime,
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
};

/** The TLS alerts that Go names differently from OpenSSL. */
const alertTexts: Readonly<Record<string, string>> = {
  'unknown ca': 'unknown certificate authority',
  'protocol version': 'protocol version not supported',
};

/** The error of a TLS client whose peer responds in another protocol. */
export const notTlsText = 'tls: first record does not look like a TLS handshake';

/** Returns the text of a system error, such as `permission denied`, or the message of any other error. */
export function goErrnoText(error: unknown): string {
  const { code = '', message } = error as NodeError;
  return errnoTexts[code] ?? message;
}

/** Returns the failed call on a socket and its error, such as `bind: address already in use`. */
export function goSocketError(error: unknown): string {
  const { code = '', syscall = '', message } = error as NodeError;
  const call = socketCreationCodes.includes(code) ? 'socket' : syscallNames[syscall];
  return call === undefined || errnoTexts[code] === undefined ? message : `${call}: ${errnoTexts[code]}`;
}

/**
 * Returns the text for an error of an outgoing connection, from the lookup of the name to the last read.
 * @param target the `host:port` that the text names if the error does not contain the peer's address.
 */
export function goConnectionError(failure: unknown, target = '', network: 'tcp' | 'udp' = 'tcp'): string {
  const error = (failure as NodeError).errors?.[0] ?? (failure as NodeError);
  const { code = '', syscall = '', address, port, hostname = target, message } = error;
  if (syscall === 'getaddrinfo' || code in lookupTexts) {
    return `dial ${network}: lookup ${hostname}: ${lookupTexts[code] ?? goErrnoText(error)}`;
  }
  const call = syscallNames[syscall];
  if (call === 'connect' && address !== undefined) {
    const peer = port === undefined ? `unix ${address}` : `${network} ${hostPort(address, port)}`;
    return `dial ${peer}: ${goSocketError(error)}`;
  }
  if (call === 'connect' || call === 'bind') return `dial ${network} ${target}: ${goSocketError(error)}`;
  // UDP has no handshake, so an unreachable peer is reported by a later read or write.
  if (call !== undefined && network === 'udp') return `${call} udp ${target}: ${goSocketError(error)}`;
  // Node.js also gives this code, but no system call, to an orderly close that comes too early.
  if (call === undefined && code === 'ECONNRESET') return 'EOF';
  return tlsErrorText(error) ?? (call === undefined ? message : goSocketError(error));
}

function tlsErrorText({ code = '', reason, message }: NodeError): string | undefined {
  if (/wrong version number|packet length too long/i.test(message)) return notTlsText;
  const alert = /:(?:ssl|tls)(?:v\d+|\/tls) alert ([a-z ]+):/.exec(message)?.[1];
  if (alert !== undefined) return `remote error: tls: ${alertTexts[alert] ?? alert}`;
  return code === 'ERR_TLS_CERT_ALTNAME_INVALID' ? `x509: ${reason ?? message}` : certificateTexts[code];
}
