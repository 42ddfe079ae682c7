/** The implicit rules of service identities and node identities. */
import type { NameRule, PolicyRules } from './rule-parser.ts';

type Resource = NameRule['resource'];

/** Combines rules for named resources and rules for unnamed resources, such as `operator`, into a parsed policy. */
export const rules = (names: readonly NameRule[], singles: PolicyRules['singles'] = {}): PolicyRules => ({
  names,
  singles,
});
export const wildcardRules = (access: NameRule['access'], ...resources: readonly Resource[]): readonly NameRule[] =>
  resources.map((resource) => ({ resource, match: 'prefix', name: '', access }));
export const exactRule = (access: NameRule['access'], resource: Resource, name: string): NameRule => ({
  resource,
  match: 'exact',
  name,
  access,
});

/** Allows a service to register itself and its sidecar, and to discover other services. */
export function serviceIdentityRules(service: string): PolicyRules {
  return rules([
    exactRule('write', 'service', service),
    exactRule('write', 'service', `${service}-sidecar-proxy`),
    ...wildcardRules('read', 'service', 'node'),
  ]);
}

/** Allows an agent to update its node and to read services. */
export function nodeIdentityRules(node: string): PolicyRules {
  return rules([exactRule('write', 'node', node), ...wildcardRules('read', 'service')]);
}
