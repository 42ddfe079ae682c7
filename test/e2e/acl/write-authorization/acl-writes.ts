/** Generates writes to tokens, policies, roles, auth methods and binding rules, and logins and logouts. */
import type { ACLToken } from '../../../../src/base/model/index.ts';
import type { Choices } from './choices.ts';
import { legacyOriginal, loginMethod, unboundSubject } from './fixtures.ts';
import { nodes, services } from './names.ts';
import type { Write, WriteContext, WriteKind } from './write-kind.ts';

const names = ['a', 'b', 'c', 'd'];
const legacySecrets = ['legacy-1', 'legacy-2'];
/** An expiry in the year 2096, in Unix seconds. */
const jwtExpirySeconds = 4_000_000_000;

/**
 * Picks the ACL object that a write changes. A caller without `acl:write` also tries to change the test's own tokens
 * and policies. Other callers do not, because their writes would succeed and invalidate the known permissions.
 */
function target(c: Choices, kind: string, { caller, fixtures }: WriteContext): string {
  return c.spelling([c.id(kind, caller.grants.has('acl') ? fixtures.initialState : undefined)]);
}

function legacyTarget(c: Choices, { caller }: WriteContext): string {
  return c.spelling(caller.grants.has('acl') ? legacySecrets : [...legacySecrets, caller.secret]);
}

const description = (c: Choices): object => ({ Description: String(c.number()) });

function links(c: Choices): object {
  return {
    Policies: c.maybe(0.6, [c.chance(0.3) ? { Name: 'global-management' } : { ID: c.id('policy') }]),
    ServiceIdentities: c.maybe(0.3, [{ ServiceName: c.pick(services) }]),
    NodeIdentities: c.maybe(0.3, [{ NodeName: c.pick(nodes), Datacenter: 'dc1' }]),
    TemplatedPolicies: c.maybe(0.2, [{ TemplateName: 'builtin/dns' }]),
  };
}

/**
 * Returns the kinds that create, update and delete one type of ACL object.
 * @param fields generates the body. Its `id` is "" for a new object.
 */
function objectWrites(kind: string, fields: (c: Choices, id: string, context: WriteContext) => object): WriteKind[] {
  const write = (c: Choices, id: string, context: WriteContext): Write => ({
    suffix: id,
    body: { ...description(c), ...fields(c, id, context) },
  });
  return [
    { route: `PUT /v1/acl/${kind}`, weight: 2, generate: (c, context) => write(c, '', context) },
    { route: `PUT /v1/acl/${kind}/`, generate: (c, context) => write(c, target(c, kind, context), context) },
    { route: `DELETE /v1/acl/${kind}/`, generate: (c, context) => ({ suffix: target(c, kind, context) }) },
  ];
}

function legacyToken(c: Choices, ID: string | undefined): Write {
  const Rules = 'key "" { policy = "write" }';
  return { body: { ID, Name: String(c.number()), Type: c.pick(['client', 'management']), Rules } };
}

/** A JWT allows a login as its subject if the auth method trusts its key and a binding rule matches it. */
function login(c: Choices, { fixtures }: WriteContext): Write {
  const sub = c.pick([...services, unboundSubject]);
  const isTrusted = c.chance(0.8);
  const { signJwt } = isTrusted ? fixtures.trustedKeys : fixtures.untrustedKeys;
  const grants = new Set(isTrusted && sub !== unboundSubject ? [`login ${sub}`] : []);
  return {
    body: { AuthMethod: loginMethod, BearerToken: signJwt(JSON.stringify({ sub, nbf: 1, exp: jwtExpirySeconds })) },
    caller: { secret: '', grants, rules: `${isTrusted ? 'a trusted' : 'an untrusted'} JWT for ${sub}` },
  };
}

/** Logs out with a token that a login created, or with the random caller's token, which must be denied. */
async function logout(c: Choices, { client }: WriteContext): Promise<Write> {
  const id = c.id('token', new Map([...c.state].filter(([, { deletableWith }]) => deletableWith === undefined)));
  if (c.chance(0.4) || !c.state.has(`token/${id}`)) return {};
  const { SecretID } = await client.read<ACLToken>(`/v1/acl/token/${id}`);
  return { caller: { secret: SecretID, grants: new Set([`logout ${id}`]), rules: `the login token ${id}` } };
}

export const aclWrites: readonly WriteKind[] = [
  ...objectWrites('token', (c) => ({ ...links(c), Roles: c.maybe(0.2, [{ ID: c.id('role') }]) })),
  ...objectWrites('policy', (c) => ({ Name: c.spelling(names), Rules: 'acl = "write"' })),
  ...objectWrites('role', (c) => ({ Name: c.spelling(names), ...links(c) })),
  ...objectWrites('auth-method', (c, id, { fixtures }) => ({
    Name: id || c.spelling(names),
    Type: 'jwt',
    Config: { JWTValidationPubKeys: [fixtures.untrustedKeys.publicKey], JWTSupportedAlgs: ['ES256'] },
  })),
  ...objectWrites('binding-rule', (c, id, context) => ({
    AuthMethod: id === '' ? target(c, 'auth-method', context) : undefined,
    BindType: c.pick(['service', 'role', 'node', 'policy']),
    BindName: c.pick(services),
  })),
  {
    route: 'PUT /v1/acl/token/',
    variant: 'clone',
    generate: (c) => ({ suffix: `${c.id('token')}/clone`, body: description(c) }),
  },
  { route: 'PUT /v1/acl/create', generate: (c, context) => legacyToken(c, c.maybe(0.8, legacyTarget(c, context))) },
  { route: 'PUT /v1/acl/update', generate: (c, context) => legacyToken(c, legacyTarget(c, context)) },
  { route: 'PUT /v1/acl/destroy/', generate: (c, context) => ({ suffix: legacyTarget(c, context) }) },
  { route: 'PUT /v1/acl/clone/', generate: () => ({ suffix: legacyOriginal }) },
  { route: 'POST /v1/acl/login', generate: login },
  { route: 'POST /v1/acl/logout', generate: logout },
];
