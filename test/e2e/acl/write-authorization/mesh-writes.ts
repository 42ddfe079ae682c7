/** Generates writes to config entries, intentions and prepared queries. */
import type { ConfigEntryKind } from '../../../../src/base/model/index.ts';
import type { Choices } from './choices.ts';
import { queries, services } from './names.ts';
import type { Write, WriteKind } from './write-kind.ts';

const serviceOrWildcard = (c: Choices): string => (c.chance(0.15) ? '*' : c.spelling(services));
const action = (c: Choices) => ({ Action: c.pick(['allow', 'deny']), Description: String(c.number()) });

/** The type makes a new kind of config entry a compile error until it has a generator. */
const entryFields: Readonly<Record<ConfigEntryKind, (c: Choices) => object>> = {
  // Routers and splitters are accepted only for services whose protocol is HTTP.
  'service-defaults': () => ({ Protocol: 'http' }),
  'proxy-defaults': () => ({ Config: { protocol: 'http' } }),
  'service-router': (c) => ({
    Routes: ['/a', '/b'].map((PathPrefix) => ({
      Match: { HTTP: { PathPrefix } },
      Destination: c.maybe(0.7, { Service: c.spelling(services) }),
    })),
  }),
  'service-splitter': (c) => ({ Splits: [{ Weight: 40 }, { Weight: 60, Service: c.spelling(services) }] }),
  'service-resolver': (c) => {
    const Service = c.spelling(services);
    return c.pick([{ Redirect: { Service } }, { Failover: { '*': { Service } } }, { ConnectTimeout: '1s' }]);
  },
  'ingress-gateway': (c) => ({
    Listeners: [{ Port: c.number(), Protocol: 'http', Services: [{ Name: serviceOrWildcard(c) }] }],
  }),
  'terminating-gateway': (c) => ({ Services: [{ Name: serviceOrWildcard(c) }] }),
};

/** Gateways and proxy defaults also get the names of services, for which `service:write` must not be sufficient. */
function entryWrites([Kind, fields]: [string, (c: Choices) => object]): WriteKind[] {
  const set = (c: Choices): Write => {
    const Name = c.spelling(services);
    const suffix = c.chance(0.2) ? `?cas=${c.indexOf(`${Kind}/${Name.toLowerCase()}`)}` : '';
    return { suffix, body: { Kind, Name, ...fields(c) } };
  };
  const remove = (c: Choices): Write => ({ suffix: `${Kind}/${c.existing(`${Kind}/`, services)}` });
  return [
    { route: 'PUT /v1/config', variant: Kind, weight: Kind.startsWith('service-') ? 3 : 2, generate: set },
    { route: 'DELETE /v1/config/', variant: Kind, generate: remove },
  ];
}

function serviceIntentions(c: Choices): Write {
  const sources = [...services, '*'].filter(() => c.chance(0.4));
  const Sources = sources.map((name) => ({ Name: c.spelling([name]), ...action(c) }));
  return { body: { Kind: 'service-intentions', Name: serviceOrWildcard(c), Sources } };
}

/** An update gets a new source and destination too, so it usually moves the intention to another service. */
const intention = (c: Choices) => ({
  SourceName: serviceOrWildcard(c),
  DestinationName: serviceOrWildcard(c),
  ...action(c),
});
const intentionByName = (c: Choices): string => `?source=${serviceOrWildcard(c)}&destination=${serviceOrWildcard(c)}`;
const anySpellingOfId = (c: Choices, kind: string): string => c.spelling([c.id(kind)]);

/** An update gets a new name and type too, so it can rename a query, remove its name or make it a template. */
function preparedQuery(c: Choices): object {
  const Name = c.chance(0.25) ? '' : c.spelling(queries);
  return {
    Name,
    Session: c.maybe(Name === '' ? 0.6 : 0.15, c.id('session')),
    Template: c.maybe(0.3, { Type: 'name_prefix_match' }),
    Service: { Service: c.spelling(services) },
  };
}

export const meshWrites: readonly WriteKind[] = [
  ...Object.entries(entryFields).flatMap(entryWrites),
  { route: 'PUT /v1/config', variant: 'service-intentions', weight: 3, generate: serviceIntentions },
  {
    route: 'DELETE /v1/config/',
    variant: 'service-intentions',
    generate: (c) => ({ suffix: `service-intentions/${serviceOrWildcard(c)}` }),
  },
  { route: 'POST /v1/connect/intentions', weight: 3, generate: (c) => ({ body: intention(c) }) },
  {
    route: 'PUT /v1/connect/intentions/',
    weight: 5,
    generate: (c) => ({ suffix: anySpellingOfId(c, 'intention'), body: intention(c) }),
  },
  {
    route: 'DELETE /v1/connect/intentions/',
    weight: 2,
    generate: (c) => ({ suffix: anySpellingOfId(c, 'intention') }),
  },
  {
    route: 'PUT /v1/connect/intentions/exact',
    weight: 3,
    // The body sometimes names another source and destination than the URL, or the ID of another intention.
    generate: (c) => ({
      suffix: intentionByName(c),
      body: c.chance(0.3) ? { ...intention(c), ID: c.id('intention') } : action(c),
    }),
  },
  { route: 'DELETE /v1/connect/intentions/exact', weight: 2, generate: (c) => ({ suffix: intentionByName(c) }) },
  { route: 'POST /v1/query', weight: 4, generate: (c) => ({ body: preparedQuery(c) }) },
  {
    route: 'PUT /v1/query/',
    weight: 5,
    generate: (c) => ({
      suffix: anySpellingOfId(c, 'query'),
      body: { ...preparedQuery(c), ID: c.maybe(0.2, c.id('query')) },
    }),
  },
  { route: 'DELETE /v1/query/', weight: 2, generate: (c) => ({ suffix: anySpellingOfId(c, 'query') }) },
];
