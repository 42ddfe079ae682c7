// Generates the table of HTTP routes from their descriptions and declared permissions.
import { routes } from '../../../src/http/routes/route-table.ts';
import type { Permission } from '../../../src/cluster/server/index.ts';
import { code, sections, table } from './markdown.ts';

/** The scopes that the page states once, above the tables, because they only name the object of the request. */
const impliedScopes = new Set([
  '',
  'this agent',
  'this node',
  'the service',
  'the node',
  'each name',
  'each instance',
  "the event's name",
  "the session's node",
  "the check's node and service",
  "the check's service, or this node for a node check",
]);

function describePermission(permission: Permission): string {
  if (permission.kind === 'public') return 'None';
  if (permission.kind === 'credential') return `None; authenticated by ${permission.credential}`;
  const { kind, rights, scope } = permission;
  return `${kind === 'filtered' ? 'Filtered by ' : ''}${rights.map(code).join(', ')}${impliedScopes.has(scope) ? '' : ` (${scope})`}`;
}

/** Returns one row for each group of routes that have the same description and permission. */
function rowsOf(section: typeof routes): string[][] {
  const groups = Map.groupBy(section, (route) => `${route.description}\n${describePermission(route.permission)}`);
  return [...groups.values()].map((group) => [
    group.map(({ method, pattern, suffix }) => code(`${method} ${pattern}${suffix}`)).join(', '),
    group[0]!.description,
    describePermission(group[0]!.permission),
  ]);
}

const bySection = Object.fromEntries(Map.groupBy(routes, ({ section }) => section));

export const routeTable = sections('###', bySection, (section) =>
  table(['Endpoint', 'Description', 'Permission'], rowsOf(section)),
);

const nameOf = ({ method, pattern }: (typeof routes)[number]): string => `${method} ${pattern}`;

/** All routes (method and path pattern), and those that have a description for the manual. */
export const routeNames = [
  routes.map(nameOf),
  routes.filter(({ description }) => description !== '').map(nameOf),
] as const;
