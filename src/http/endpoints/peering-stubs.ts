/**
 * Serves empty lists of peerings and exported services. Cluster peering is not supported, but tools for newer Consul
 * versions request these lists.
 */
import type { Endpoint } from '../endpoint.ts';
import { json } from '../response.ts';

export function peeringStubEndpoints(): readonly Endpoint[] {
  return (['/v1/peerings', '/v1/exported-services'] as const).map((pattern): Endpoint => ({
    pattern,
    methods: { GET: (request) => json(request, []) },
  }));
}
