/**
 * Derives the agent's ACL settings and tokens from the configuration. It also defines the permissions of the agent
 * master token, which the agent resolves without a server.
 */
import { type Config, ConfigError } from '../../config/index.ts';
import type { AgentAcl } from '../../http/index.ts';
import { Authorizer, downPolicies, type RemoteAclSettings, type ServerOptions } from '../../server/index.ts';
import type { AgentTokens, AgentTokenSet } from './tokens.ts';

export function aclOptions({ acl }: Config): NonNullable<ServerOptions['acl']> {
  return {
    enabled: acl.enabled,
    defaultPolicy: acl.defaultPolicy === 'deny' ? 'deny' : 'allow',
    keyListPolicy: acl.enableKeyListPolicy,
    masterToken: acl.tokens.master,
    ...(acl.initialTokens && { initialTokens: acl.initialTokens }),
  };
}

/** Returns the settings for resolving tokens on remote servers. @throws ConfigError for an unknown `down_policy`. */
export function remoteAclSettings({ acl }: Config): RemoteAclSettings {
  const downPolicy = downPolicies.find((policy) => policy === acl.downPolicy);
  if (downPolicy === undefined) {
    throw new ConfigError(
      `acl.down_policy cannot be ${JSON.stringify(acl.downPolicy)}: use ${downPolicies.join(', ')}`,
    );
  }
  return {
    enabled: acl.enabled,
    defaultPolicy: acl.defaultPolicy === 'deny' ? 'deny' : 'allow',
    downPolicy,
    tokenTtlMs: acl.tokenTtlMs,
    roleTtlMs: acl.roleTtlMs,
    policyTtlMs: acl.policyTtlMs,
  };
}

export function tokensOf({ acl: { tokens } }: Config): AgentTokenSet {
  return {
    default: tokens.default,
    agent: tokens.agent,
    agent_master: tokens.agentMaster,
    replication: tokens.replication,
    dns: tokens.dns,
    config_file_service_registration: tokens.fileRegistration,
  };
}

export function agentAcl(deps: {
  readonly enabled: boolean;
  readonly defaultAllows: boolean;
  readonly nodeName: string;
  readonly tokens: AgentTokens;
  /** The token resolver of the server or client role. */
  readonly server: { resolveToken(secret: string): Authorizer | null | Promise<Authorizer | null> };
}): AgentAcl {
  const { enabled, defaultAllows, nodeName, tokens, server } = deps;
  // The agent master token is for outages in which no server can resolve tokens. It can write only to this agent.
  const master = new Authorizer(
    [
      {
        names: [
          { resource: 'agent', match: 'exact', name: nodeName, access: 'write' },
          { resource: 'node', match: 'prefix', name: '', access: 'read' },
        ],
        singles: {},
      },
    ],
    'deny',
  );
  return {
    enabled,
    defaultAllows,
    defaultToken: () => tokens.user,
    resolve: async (token) => (tokens.isAgentMaster(token) ? master : await server.resolveToken(token)),
    setToken: (name, secret) => tokens.set(name, secret),
  };
}
