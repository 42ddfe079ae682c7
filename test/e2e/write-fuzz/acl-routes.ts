/** Inputs for the ACL routes. */
import { loginMethod } from '../../helpers/fuzz/credentials.ts';
import { type Context, encodePart, type Input, route, type Route } from './input.ts';
import { promptBehaviours } from './targets.ts';
import { pin, toJson } from './values.ts';

function rules(c: Context): string {
  const resource = c.pick(['key', 'key_prefix', 'service', 'service_prefix', 'node', 'session', 'query', 'event']);
  const name = JSON.stringify(c.mostly('name'));
  const policy = c.pick(['read', 'write', 'deny']);
  const rule = `${resource} ${name} { policy = "${policy}" }\n`;
  if (c.chance(0.002))
    return Array.from({ length: 9000 }, (_, at) => `key "${at}" { policy = "${policy}" }\n`).join('');
  return c.chance(0.7) ? rule : `{"${resource}":{${name}:{"policy":"${policy}"}}}`;
}

const legacyRules = (c: Context): string => `key ${JSON.stringify(c.mostly('name'))} { policy = "read" }`;

function grants(c: Context): object {
  const template = { TemplateName: 'builtin/service', TemplateVariables: { Name: c.name('service') } };
  return {
    ...c.some({
      Policies: [{ ID: c.known('policy') }],
      ServiceIdentities: [{ ServiceName: c.name('service'), Datacenters: ['dc1'] }],
      NodeIdentities: [{ NodeName: c.name('node'), Datacenter: 'dc1' }],
    }),
    ...c.some({ TemplatedPolicies: [template] }, 0.3),
  };
}

function bindTarget(c: Context): object {
  const name = c.pick(['name', '${value.name}']);
  if (c.chance(0.2)) return { BindType: 'templated-policy', BindName: 'builtin/service', BindVars: { Name: name } };
  return { BindType: c.pick(['service', 'role', 'node', 'policy']), BindName: name };
}

function authMethodConfig(c: Context): object {
  const { targets, credentials } = c.fixtures;
  const url = pin(`http://${targets.address(c.pick(promptBehaviours))}/`);
  if (c.chance(0.2)) {
    const Config = { Host: url, CACert: credentials.caCertificate, ServiceAccountJWT: credentials.signJwt('{}') };
    return { Type: 'kubernetes', Config };
  }
  const keys = c.chance(0.8)
    ? { JWTValidationPubKeys: [credentials.publicKey] }
    : c.pick([{ JWKSURL: url }, { OIDCDiscoveryURL: url }]);
  const optional = c.some({
    JWTSupportedAlgs: ['ES256'],
    BoundIssuer: 'issuer',
    BoundAudiences: ['audience'],
    ListClaimMappings: { groups: 'groups' },
    ExpirationLeeway: '1h',
    ClockSkewLeeway: '1h',
  });
  return { Type: 'jwt', Config: { ...keys, ClaimMappings: { sub: 'name' }, ...optional } };
}

/** The routes that create, update and delete one kind of ACL object. */
function objectRoutes(kind: string, idField: string, make: (c: Context, id: string) => object): readonly Route[] {
  const write = (c: Context, id: string): Input => ({
    suffix: id === '' ? '' : c.mostly(id),
    body: { Description: 'text', ...make(c, id) },
    accepted: (response) => {
      const created = response[idField] ?? '';
      c.remember(kind, created);
      // An auth method and its binding rules may be gone when they are read back. The caller chooses the name of an
      // auth method, so another worker may use the same name and delete the method first.
      const mustExist = kind !== 'auth-method' && kind !== 'binding-rule';
      // Read a key with each new token, which makes the server compile the policies of that token.
      const use = kind === 'token' ? [{ path: `/v1/kv/name?token=${encodePart(response['SecretID'] ?? '')}` }] : [];
      return { http: [{ path: `/v1/acl/${kind}/${encodePart(created)}`, mustExist }, ...use] };
    },
  });
  return [
    route(`PUT /v1/acl/${kind}`, 3, (c) => write(c, '')),
    route(`PUT /v1/acl/${kind}/`, 2, (c) => write(c, c.known(kind))),
    route(`DELETE /v1/acl/${kind}/`, 1.5, (c) => ({ suffix: c.mostly(c.take(kind)) })),
  ];
}

function login(c: Context): Input {
  const claims = { sub: c.name('service'), iss: 'issuer', aud: 'audience', nbf: 1, exp: 4_000_000_000, groups: ['a'] };
  c.mutate(claims);
  return {
    body: {
      AuthMethod: c.chance(0.7) ? loginMethod : c.known('auth-method'),
      BearerToken: c.fixtures.credentials.signJwt(toJson(claims)),
      ...c.some({ Meta: { a: 'b' } }),
    },
    accepted: ({ SecretID }) => c.remember('login', SecretID),
  };
}

const legacyToken = (c: Context) => ({ Name: 'legacy', Type: 'client', Rules: legacyRules(c) });
const rememberLegacy =
  (c: Context): NonNullable<Input['accepted']> =>
  ({ ID = '' }) => {
    c.remember('legacy', ID);
    return { http: [{ path: `/v1/acl/info/${encodePart(ID)}` }] };
  };

export const aclRoutes: readonly Route[] = [
  ...objectRoutes('policy', 'ID', (c) => ({
    Name: c.uniqueName('policy'),
    Rules: rules(c),
    ...c.some({ Datacenters: ['dc1'] }),
  })),
  ...objectRoutes('role', 'ID', (c) => ({ Name: c.uniqueName('role'), ...grants(c) })),
  ...objectRoutes('token', 'AccessorID', (c, id) => ({
    ...grants(c),
    ...c.some({ Roles: [{ ID: c.known('role') }] }, 0.2),
    ...(id === '' ? c.some({ SecretID: c.random.uuid(), AccessorID: c.random.uuid(), Local: true }, 0.2) : {}),
    ...(id === '' ? c.some({ ExpirationTTL: '2h' }, 0.2) : {}),
    ...c.some({ ExpirationTime: c.pick(['9999-12-31T23:59:59Z', '0000-01-01T00:00:00+23:59']) }, 0.03),
  })),
  ...objectRoutes('auth-method', 'Name', (c, id) => ({
    Name: id || c.uniqueName('method'),
    ...authMethodConfig(c),
    ...c.some({ DisplayName: 'name', MaxTokenTTL: '2h', TokenLocality: 'local' }),
  })),
  ...objectRoutes('binding-rule', 'ID', (c, id) => ({
    ...(id === '' ? { AuthMethod: c.chance(0.5) ? loginMethod : c.known('auth-method') } : {}),
    ...bindTarget(c),
    ...c.some({ Selector: `value.name ${c.pick(['==', 'matches'])} ${JSON.stringify(c.mostly('a'))}` }),
  })),
  route('PUT /v1/acl/token/', 1, (c) => ({ suffix: `${c.known('token')}/clone`, body: { Description: 'clone' } })),
  route('POST /v1/acl/login', 3, login),
  route('POST /v1/acl/logout', 2, (c) => ({ token: c.take('login') })),
  route('PUT /v1/acl/create', 2, (c) => ({
    body: { ...legacyToken(c), ...c.some({ ID: c.uniqueName('id') }) },
    accepted: rememberLegacy(c),
  })),
  route('PUT /v1/acl/update', 1, (c) => ({
    body: { ID: c.known('legacy'), ...legacyToken(c) },
    accepted: rememberLegacy(c),
  })),
  route('PUT /v1/acl/clone/', 1, (c) => ({ suffix: c.mostly(c.known('legacy')), accepted: rememberLegacy(c) })),
  route('PUT /v1/acl/destroy/', 2, (c) => ({ suffix: c.mostly(c.take('legacy')) })),
  route('POST /v1/acl/rules/translate', 1, (c) => ({ body: c.mostly(legacyRules(c)) })),
  route('POST /v1/acl/templated-policy/preview/', 1, (c) => ({
    suffix: c.mostly(c.pick(['builtin/service', 'builtin/node', 'builtin/dns'])),
    body: { Name: 'name' },
  })),
  route('POST /v1/internal/acl/authorize', 1, (c) => ({
    body: c.list(2, () => ({ Resource: c.pick(['key', 'service', 'operator']), Segment: 'name', Access: 'read' })),
  })),
  {
    ...route('PUT /v1/acl/bootstrap', 0.5, (c) => ({ body: { BootstrapSecret: c.random.uuid() } })),
    neverAccepted: 'a management token exists',
  },
];
