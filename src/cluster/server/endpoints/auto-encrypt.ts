/**
 * `AutoEncrypt.Sign`: issues the first certificate of a client agent, over a connection without a client certificate.
 */
import { type AutoEncryptReply, CallError, noPathToDatacenter, type ServerCalls } from '../../../base/model/index.ts';
import type { ServersCaller } from '../../rpc/index.ts';

/** The settings that are sent to a client agent with its first certificate. */
export interface AutoEncryptSettings {
  /** Returns the manually configured CA certificates in PEM format. */
  readonly manualCaRoots: () => readonly string[];
  readonly verifyServerHostname: boolean;
}

/**
 * Delegates to `ConnectCA.Sign`, which forwards the request to the leader and requires `node:write` on the node that
 * the CSR names.
 * @param server.settings undefined unless `auto_encrypt.allow_tls` is set.
 */
export async function signClientCertificate(
  server: {
    readonly datacenter: string;
    readonly caller: ServersCaller;
    readonly settings: AutoEncryptSettings | undefined;
  },
  request: ServerCalls['AutoEncrypt.Sign']['request'],
  signal: AbortSignal | undefined,
): Promise<AutoEncryptReply> {
  const { datacenter, caller, settings } = server;
  if (request.Datacenter !== datacenter) throw new CallError(noPathToDatacenter);
  if (settings === undefined) {
    throw new CallError('AutoEncrypt.AllowTLS must be enabled in order to use this endpoint');
  }
  const IssuedCert = await caller.call('ConnectCA.Sign', request, signal);
  // The kind of certificate is checked after signing, because the CSR must not be parsed before the token is checked.
  // The certificate of a service is discarded.
  if (!IssuedCert.Agent) throw new CallError('SPIFFE ID in CSR must be an agent ID');
  const ConnectCARoots = await caller.call(
    'ConnectCA.Roots',
    { Datacenter: datacenter, Token: request.Token ?? '' },
    signal,
  );
  return {
    IssuedCert,
    ConnectCARoots,
    ManualCARoots: settings.manualCaRoots(),
    // Consul's response has this field and never fills it.
    GossipKey: '',
    VerifyServerHostname: settings.verifyServerHostname,
  };
}
