/** Creates the tokens and other objects that exist before the first random write. */
import type { TestAgent } from '../../../helpers/agents/test-agent.ts';
import { createTokenWithRules } from '../../../helpers/agents/acl.ts';
import { createCredentials, type Credentials } from '../../../helpers/fuzz/credentials.ts';
import type { Choices } from './choices.ts';
import type { Client } from './client.ts';
import { type Grants, randomPolicy } from './policies.ts';
import { type Snapshot, takeSnapshot } from './state.ts';

const tokenCount = 16;
/** The secret of the legacy token that the legacy API clones. */
export const legacyOriginal = 'legacy-original';
export const loginMethod = 'login';
/** No binding rule matches a JWT with this subject. */
export const unboundSubject = 'unbound';

export interface Fixtures {
  /** The tokens with random policies. */
  readonly callers: readonly { readonly secret: string; readonly grants: Grants; readonly rules: string }[];
  /** The secrets of tokens without permissions, which can become the agent's default token. */
  readonly defaultTokens: readonly string[];
  /** The keys that {@link loginMethod} accepts. */
  readonly trustedKeys: Credentials;
  readonly untrustedKeys: Credentials;
  readonly initialState: Snapshot;
  /** The snapshot archive that the next restore request sends. */
  archive: Buffer;
}

export async function createFixtures(agent: TestAgent, client: Client, c: Choices): Promise<Fixtures> {
  const callers = [];
  while (callers.length < tokenCount) {
    const policy = randomPolicy(c);
    callers.push({ ...policy, secret: (await createTokenWithRules(agent, policy.rules)).secret });
  }
  const defaultTokens = [
    (await createTokenWithRules(agent, '')).secret,
    (await createTokenWithRules(agent, '')).secret,
  ];
  await client.manage('PUT', '/v1/agent/token/default', { Token: defaultTokens[0] });
  const [trustedKeys, untrustedKeys] = [await createCredentials(), await createCredentials()];
  await client.manage('PUT', '/v1/acl/auth-method', {
    Name: loginMethod,
    Type: 'jwt',
    Config: {
      JWTValidationPubKeys: [trustedKeys.publicKey],
      JWTSupportedAlgs: ['ES256'],
      ClaimMappings: { sub: 'name' },
    },
  });
  await client.manage('PUT', '/v1/acl/binding-rule', {
    AuthMethod: loginMethod,
    Selector: `value.name != "${unboundSubject}"`,
    BindType: 'service',
    BindName: '${value.name}',
  });
  await client.manage('PUT', '/v1/acl/create', { ID: legacyOriginal, Type: 'management' });
  // Routers and splitters need services whose protocol is HTTP.
  await client.manage('PUT', '/v1/config', { Kind: 'proxy-defaults', Name: 'global', Config: { protocol: 'http' } });
  // A development agent creates its CA root on first use. That must not happen during a random write.
  await client.manage('GET', '/v1/connect/ca/roots');
  const archive = await client.manage('GET', '/v1/snapshot');
  return { callers, defaultTokens, trustedKeys, untrustedKeys, archive, initialState: await takeSnapshot(client) };
}
