/** The policies and tokens of a cluster that was created with `portolan cluster init`. */

export interface TokenIds {
  readonly accessor: string;
  readonly secret: string;
}

/** The tokens that the first leader creates for the operator, the servers and the other hosts. */
export type InitialTokens = Readonly<Record<'admin' | 'server' | 'host', TokenIds>>;

export const initialPolicies = {
  lookup: {
    Name: 'portolan-lookup',
    Description: 'Look up nodes and services',
    Rules: 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\n',
  },
  services: {
    Name: 'portolan-register-services',
    Description: 'Register any service except that of the servers',
    Rules: 'service_prefix "" { policy = "write" }\nservice "consul" { policy = "read" }\n',
  },
  anyNode: {
    Name: 'portolan-register-any-node',
    Description: 'Join the cluster under any node name',
    Rules: 'node_prefix "" { policy = "write" }\n',
  },
} as const;

/**
 * Returns the policy of a host that may register only some services.
 * @param suffix makes the name of the policy unique.
 * @param services names, or prefixes that end with `*`.
 */
export function invitedServicesPolicy(
  suffix: string,
  services: readonly string[],
): Readonly<Record<'Name' | 'Description' | 'Rules', string>> {
  const rules = services.map((name) =>
    name.endsWith('*')
      ? `service_prefix "${name.slice(0, -1)}" { policy = "write" }\n`
      : `service "${name}" { policy = "write" }\n`,
  );
  return {
    Name: `${initialPolicies.services.Name}-${suffix}`,
    Description: 'Register the services of an invited host',
    Rules: `${rules.join('')}service "consul" { policy = "read" }\n`,
  };
}

/** Returns whether {@link invitedServicesPolicy} has created the policy with this name. */
export function isInvitedServicesPolicy(name: string): boolean {
  return name.startsWith(`${initialPolicies.services.Name}-`);
}
