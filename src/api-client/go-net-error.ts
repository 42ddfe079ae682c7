/**
 * Formats network errors like Go. Scripts and users search the output for `connection refused` and `no such host` in
 * the form that Consul prints (`dial tcp 127.0.0.1:8500: connect: connection refused`), so the Node.js messages cannot
 * be used.
 */
import { hostPort } from '../base/lib/index.ts';
import { errnoTexts } from './client-options.ts';

/** The properties that Node.js sets on socket, resolver and TLS errors. */
interface NodeNetError extends Error {
  readonly code?: string;
  readonly syscall?: string;
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
  readonly reason?: string;
  /** Set on an AggregateError, with one error for each address that was tried. */
  readonly errors?: readonly NodeNetError[];
}

const unknownAuthority = new Set([
  'SELF_SIGNED_CERT_IN_CHAIN',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
]);

/** The TLS alerts that Go names differently from OpenSSL. */
const alertTexts: Readonly<Record<string, string>> = {
  'unknown ca': 'unknown certificate authority',
  'protocol version': 'protocol version not supported',
};

/** Formats `error` like Go's HTTP client, without the method and URL prefix. */
export function goNetError(error: unknown): string {
  const found = error as NodeNetError;
  const { code = '', syscall, address, port, hostname } = found.errors?.[0] ?? found;
  const message = found.errors?.[0]?.message ?? found.message;
  // OpenSSL reports these errors when the server responds with plain HTTP instead of TLS.
  if (/wrong version number|packet length too long/i.test(message)) {
    return 'http: server gave HTTP response to HTTPS client';
  }
  const alert = /:(?:ssl|tls)v\d+ alert ([a-z ]+):/.exec(message)?.[1];
  if (alert !== undefined) return `remote error: tls: ${alertTexts[alert] ?? alert}`;
  if (syscall === 'connect') {
    const target = port === undefined ? `unix ${address ?? ''}` : `tcp ${hostPort(address ?? '', port)}`;
    return code === 'ETIMEDOUT'
      ? `dial ${target}: i/o timeout`
      : `dial ${target}: connect: ${errnoTexts[code] ?? message}`;
  }
  if (syscall === 'getaddrinfo') {
    const reason = code === 'ENOTFOUND' ? 'no such host' : 'Temporary failure in name resolution';
    return `dial tcp: lookup ${hostname ?? ''}: ${reason}`;
  }
  if (syscall === 'read' || syscall === 'write') return `${syscall}: ${errnoTexts[code] ?? message}`;
  if (code === 'ECONNRESET') return 'EOF';
  if (code.startsWith('HPE_')) return `net/http: HTTP/1.x transport connection broken: malformed HTTP response`;
  if (unknownAuthority.has(code)) return 'x509: certificate signed by unknown authority';
  if (code === 'CERT_HAS_EXPIRED') return 'x509: certificate has expired or is not yet valid';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `x509: ${found.reason ?? message}`;
  return message;
}
