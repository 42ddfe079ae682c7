/** Rules that are not written out: service and node identities stand for them. */
import type { NameRule, PolicyRules } from './rules.ts';

type Resource = NameRule['resource'];

/** The parts of which rules are put together. */
export const rules = (names: readonly NameRule[], singles: PolicyRules['singles'] = {}): PolicyRules => ({
  names,
  singles,
});
export const all = (access: NameRule['access'], ...resources: readonly Resource[]): readonly NameRule[] =>
  resources.map((resource) => ({ resource, match: 'prefix', name: '', access }));
export const one = (access: NameRule['access'], resource: Resource, name: string): NameRule => ({
  resource,
  match: 'exact',
  name,
  access,
});

/** What a service needs: to register itself and its sidecar, and to find others. */
export function serviceIdentityRules(service: string): PolicyRules {
  return rules([
    one('write', 'service', service),
    one('write', 'service', `${service}-sidecar-proxy`),
    ...all('read', 'service', 'node'),
  ]);
}

/** What an agent needs: to keep its node, and to see services. */
export function nodeIdentityRules(node: string): PolicyRules {
  return rules([one('write', 'node', node), ...all('read', 'service')]);
}
