/** Handles `DiscoveryChain.Get`, which compiles the routing configuration of a service. */
import { createHash } from 'node:crypto';
import { CallError, type DiscoveryChainRequest } from '../../../base/model/index.ts';
import { type ChainRequest, type CompiledChain, compileDiscoveryChain } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';

/** The number of hex digits in a CustomizationHash. */
const hashDigits = 8;
/** The maximum length of the datacenter that a chain is compiled for. Every target and split repeats that name. */
const datacenterLengthMax = 255;
/**
 * The maximum total length of the names and filters in a response. Splits and targets repeat them, so a few config
 * entries with long names could otherwise produce a response of several gigabytes.
 */
const chainCharactersMax = 32 * 1024 * 1024;

/** @param trustDomain returns the CA's trust domain, or undefined if Connect is disabled. */
export function discoveryChainHandlers(
  endpoint: EndpointDependencies,
  trustDomain: () => string | undefined,
): Handlers<'DiscoveryChain.Get'> {
  const { store, queries, datacenter } = endpoint;
  return {
    'DiscoveryChain.Get': (request, signal) => {
      if (request.Name === '') throw new CallError('Must provide service name');
      if ((request.EvaluateInDatacenter ?? '').length > datacenterLengthMax) {
        throw new CallError(`the datacenter to compile the chain for is longer than ${datacenterLengthMax} characters`);
      }
      return queries.run(
        request,
        (watch) => {
          const domain = trustDomain();
          if (domain === undefined) throw new CallError('Connect must be enabled in order to use this endpoint');
          const { configEntries } = store;
          const index = configEntries.index(watch);
          const compiled = compileDiscoveryChain(
            (kind, name) => configEntries.find(kind, name),
            chainRequest(request, datacenter, domain),
          );
          requireResponseWithinLimit(compiled);
          const Chain = { ...compiled.chain, CustomizationHash: customizationHash(request, compiled) };
          return { ...queryMeta(endpoint, index), Chain };
        },
        signal,
      );
    },
  };
}

/** @throws CallError if the chain exceeds {@link chainCharactersMax}. */
function requireResponseWithinLimit({ chain }: CompiledChain): void {
  let characters = 0;
  for (const { Name, Routes, Splits, Resolver } of Object.values(chain.Nodes)) {
    characters += Name.length;
    for (const { NextNode } of Routes ?? []) characters += NextNode.length;
    for (const { NextNode } of Splits ?? []) characters += NextNode.length;
    for (const id of Resolver?.Failover?.Targets ?? []) characters += id.length;
  }
  for (const { ID, Name, SNI, Subset } of Object.values(chain.Targets)) {
    characters += ID.length + Name.length + SNI.length + (Subset.Filter?.length ?? 0);
  }
  if (characters <= chainCharactersMax) return;
  throw new CallError(
    `discovery chain "${chain.ServiceName}" has more than ${chainCharactersMax} characters of names and filters; use fewer splits or failover targets`,
  );
}

function chainRequest(request: DiscoveryChainRequest, localDatacenter: string, trustDomain: string): ChainRequest {
  return {
    service: request.Name,
    datacenter: request.EvaluateInDatacenter || localDatacenter,
    useInDatacenter: localDatacenter,
    trustDomain,
    overrideProtocol: request.OverrideProtocol ?? '',
    overrideMeshGateway: request.OverrideMeshGateway ?? {},
    overrideConnectTimeout: request.OverrideConnectTimeout ?? 0,
    limitsTargets: true,
  };
}

/**
 * Returns a hash of the request's overrides that affected the chain, or "" if none did. The hash distinguishes the
 * chains of one service that were compiled with different overrides.
 */
function customizationHash(request: DiscoveryChainRequest, { customized }: CompiledChain): string {
  const parts = [
    customized.meshGateway ? `mesh-gateway=${request.OverrideMeshGateway?.Mode}` : '',
    customized.protocol ? `protocol=${request.OverrideProtocol}` : '',
    customized.connectTimeout ? `connect-timeout=${request.OverrideConnectTimeout}` : '',
  ].filter(Boolean);
  if (parts.length === 0) return '';
  return createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, hashDigits);
}
