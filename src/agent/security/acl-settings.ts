/**
 * Derives the agent's ACL settings and tokens from the configuration. It also defines the permissions of the tokens
 * that the agent resolves without a server.
 */
import { type Config, ConfigError } from '../../base/config/index.ts';
import type { AgentAcl } from '../../http/index.ts';
import type { InitialTokens } from '../../base/model/index.ts';
import {
  Authorizer,
  downPolicies,
  type RemoteAclSettings,
  type ServerOptions,
  TokensPendingError,
} from '../../cluster/server/index.ts';
import { type AgentTokens, type AgentTokenSet, isSameSecret } from './tokens.ts';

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

/** Returns the tokens that the agent and its registrator use, by the name of their setting. */
export function tokensBySetting({ acl }: Config, tokens: AgentTokens): Readonly<Record<string, string>> {
  return Object.fromEntries([
    ...tokens.resolvable.map(([name, secret]) => [`acl.tokens.${name}`, secret] as const),
    ['registrator.default_token', acl.tokens.containerDefault] as const,
    ...Object.entries(acl.tokens.containers).map(([name, secret]) => [`registrator.tokens.${name}`, secret] as const),
  ]);
}

export function agentAcl(deps: {
  readonly enabled: boolean;
  readonly defaultAllows: boolean;
  readonly nodeName: string;
  readonly tokens: AgentTokens;
  readonly initialTokens?: InitialTokens | undefined;
  /** The token resolver of the server or client role. */
  readonly server: { resolveToken(secret: string): Authorizer | null | Promise<Authorizer | null> };
}): AgentAcl {
  const { enabled, defaultAllows, nodeName, tokens, initialTokens, server } = deps;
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
  // Before the first election, the operator's tokens exist only in the cluster secret. They can already inspect this agent.
  const inspector = new Authorizer(
    [
      {
        names: [
          { resource: 'agent', match: 'exact', name: nodeName, access: 'read' },
          { resource: 'node', match: 'prefix', name: '', access: 'read' },
          { resource: 'service', match: 'prefix', name: '', access: 'read' },
        ],
        singles: {},
      },
    ],
    'deny',
  );
  const isOperatorToken = (token: string): boolean =>
    [initialTokens?.admin, initialTokens?.viewer, initialTokens?.deploy].some(
      (each) => each !== undefined && isSameSecret(token, each.secret),
    );
  return {
    enabled,
    defaultAllows,
    defaultToken: () => tokens.user,
    async resolve(token, isRead = false) {
      if (tokens.isAgentMaster(token)) return master;
      try {
        return await server.resolveToken(token);
      } catch (error) {
        if (isRead && error instanceof TokensPendingError && isOperatorToken(token)) return inspector;
        throw error;
      }
    },
    setToken: (name, secret) => tokens.set(name, secret),
  };
}
