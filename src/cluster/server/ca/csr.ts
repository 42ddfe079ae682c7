/** Parses certificate signing requests (CSRs) and validates the SPIFFE IDs that they request. */
import type { KeyObject } from 'node:crypto';
import { CertificateError, readCertificateRequest } from '../../../base/codec/index.ts';
import { CallError, defaultNamespace, parseSpiffeId, type SpiffeId } from '../../../base/model/index.ts';

type LeafId = Exclude<SpiffeId, { readonly kind: 'authority' }>;

/** A parsed CSR and the SPIFFE ID that it requests. */
interface Csr<Id> {
  readonly id: Id;
  readonly uri: string;
  readonly publicKey: KeyObject;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

export type LeafCsr = Csr<LeafId>;

/**
 * Parses any CSR. Its `id` is null unless its URI is a SPIFFE ID.
 * @throws CallError if the CSR is malformed.
 */
export async function parseCsr(csr: string): Promise<Csr<SpiffeId | null>> {
  try {
    const { uris, ...request } = await readCertificateRequest(csr);
    if (uris.length > 1) throw new CallError(`CSR SAN contains an invalid number of URIs: ${uris.length}`);
    const [uri = ''] = uris;
    return { ...request, id: parseSpiffeId(uri), uri };
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new CallError(`failed to parse CSR: ${error.message}`, { cause: error });
  }
}

/** @throws CallError if the CSR is malformed or is not for a service or an agent. */
export async function parseLeafCsr(csr: string): Promise<LeafCsr> {
  const request = await parseCsr(csr);
  const { id } = request;
  if (id === null || id.kind === 'authority') throw new CallError('SPIFFE ID in CSR must be a service ID');
  return { ...request, id };
}

export function requireTrustDomain(id: SpiffeId, trustDomain: string): void {
  if (id.trustDomain.toLowerCase() === trustDomain.toLowerCase()) return;
  throw new CallError(`SPIFFE ID in CSR from a different trust domain: ${id.trustDomain}, we are ${trustDomain}`);
}

/**
 * Rejects a service ID outside the default namespace. Intentions do not match such a service, so its certificate would
 * bypass a `deny` intention.
 */
export function requireDefaultNamespace(id: LeafId): void {
  if (id.kind !== 'service' || id.namespace === defaultNamespace) return;
  throw new CallError(
    `SPIFFE ID in CSR from a different namespace: ${id.namespace}, only ${defaultNamespace} is supported`,
  );
}

export function requireSameDatacenter(id: LeafId, datacenter: string): void {
  if (id.datacenter === datacenter) return;
  throw new CallError(`SPIFFE ID in CSR from a different datacenter: ${id.datacenter}, we are ${datacenter}`);
}
