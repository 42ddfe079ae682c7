// Generates the table of HTTP routes from their descriptions and declared permissions.
import { routes } from '../../../src/http/routes/route-table.ts';
import type { Permission } from '../../../src/cluster/server/index.ts';
import { code, sections, table } from './markdown.ts';

function describePermission(permission: Permission): string {
  if (permission.kind === 'public') return 'None';
  if (permission.kind === 'credential') return `None; authenticated by ${permission.credential}`;
  const { kind, rights, scope } = permission;
  return `${kind === 'filtered' ? 'Filtered by ' : ''}${rights.map(code).join(', ')}${scope === '' ? '' : ` (${scope})`}`;
}

const bySection = Object.fromEntries(
  routes.map(({ section }) => [section, routes.filter((route) => route.section === section)]),
);

export const routeTable = sections('###', bySection, (section) =>
  table(
    ['Endpoint', 'Description', 'Permission'],
    section.map(({ method, pattern, suffix, description, permission }) => [
      code(`${method} ${pattern}${suffix}`),
      description,
      describePermission(permission),
    ]),
  ),
);

const nameOf = ({ method, pattern }: (typeof routes)[number]): string => `${method} ${pattern}`;

/** All routes (method and path pattern), and those that have a description for the manual. */
export const routeNames = [
  routes.map(nameOf),
  routes.filter(({ description }) => description !== '').map(nameOf),
] as const;
