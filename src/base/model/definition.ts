/**
 * Service and check definitions from files, the HTTP API or the registrator. They are decoded and have aliases
 * resolved, but no defaults applied. Durations are in milliseconds (the sources use Go durations).
 */
import type { ConnectProxyConfig, Locality, ServiceAddress, ServiceKind, ServicePort, Weights } from './catalog.ts';
import type { CheckDefinition } from './check-fields.ts';

export interface SidecarDefinition extends Omit<ServiceDefinition, 'name'> {
  readonly name?: string;
}

export interface ServiceDefinition {
  readonly id?: string;
  readonly name: string;
  readonly kind?: ServiceKind;
  /** The tags. undefined means that they are unset (nil on the wire), which differs from an empty list. */
  readonly tags?: readonly string[] | null;
  readonly address?: string;
  readonly port?: number;
  /** Named ports, instead of `port`. */
  readonly ports?: readonly ServicePort[];
  /** The path of a Unix socket that clients use instead of the address and port. */
  readonly socketPath?: string;
  readonly locality?: Locality | null;
  readonly meta?: Readonly<Record<string, string>> | null;
  readonly taggedAddresses?: Readonly<Record<string, ServiceAddress>> | null;
  readonly enableTagOverride?: boolean;
  readonly weights?: Weights;
  readonly token?: string;
  readonly checks?: readonly CheckDefinition[];
  readonly proxy?: ConnectProxyConfig;
  readonly connect?: { readonly native?: boolean; readonly sidecarService?: SidecarDefinition };
}

/**
 * Returns a check's `Type`, such as `http` or `ttl`. The first type-specific field that is set determines it. If no
 * such field is set, the result is "".
 */
export function checkTypeOf(check: CheckDefinition): string {
  if (check.grpc) return 'grpc';
  if (check.http) return 'http';
  if (check.ttlMs !== undefined && check.ttlMs !== 0) return 'ttl';
  if (check.tcp) return 'tcp';
  if (check.udp) return 'udp';
  if (check.aliasNode || check.aliasService) return 'alias';
  if (check.dockerContainerId) return 'docker';
  if (check.scriptArgs && check.scriptArgs.length > 0) return 'script';
  if (check.h2ping) return 'h2ping';
  if (check.osService) return 'os_service';
  return '';
}
