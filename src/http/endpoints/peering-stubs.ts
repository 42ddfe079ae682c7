import type { Endpoint } from '../endpoint.ts';
/**
 * What newer versions list of services shared with other clusters. None are shared here, and tools that ask for the
 * lists go on with empty ones.
 */
import { json } from '../response.ts';

export function nothingSharedEndpoints(): readonly Endpoint[] {
  return (['/v1/peerings', '/v1/exported-services'] as const).map((pattern): Endpoint => ({
    pattern,
    methods: { GET: (request) => json(request, []) },
  }));
}
