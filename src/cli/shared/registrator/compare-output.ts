/**
 * Formats the text output of `compare`. Differences are grouped by cause. Each group shows what would change with
 * Portolan, and the setting that preserves the current behaviour.
 */
import type { Setting } from '../../../base/model/index.ts';
import type { Cause, Comparison } from '../../../host/registrator/index.ts';
import { quoteForPasting } from '../../../views/index.ts';
import { printable } from '../../host-view/index.ts';
import { paint } from '../../text-formatting.ts';

/** The maximum number of service IDs listed for one cause. The JSON output lists all of them. */
const servicesMax = 5;

/** Returns the first line of the report, which states whether clients would see a difference. */
export function summaryLine({ wanted, same, differences }: Comparison, agent: string, color: boolean): string {
  const services = wanted === 1 ? '1 service' : `${wanted} services`;
  return differences.length === 0
    ? `${paint('No differences', 'green', color)} at ${agent}: Portolan would register the same ${services}.`
    : `${paint('Differences found', 'yellow', color)} at ${agent}: Portolan would register ${services}, of which ${same} ${same === 1 ? 'is' : 'are'} unchanged.`;
}

export function causeText(cause: Cause, color: boolean): readonly string[] {
  const { what, registered, portolan, because, set, services } = cause;
  const value = (text: string): string => (text === '' ? 'none' : printable(text));
  const ids = services.slice(0, servicesMax).map(({ id }) => printable(id));
  const more = services.length > servicesMax ? ` and ${services.length - servicesMax} more` : '';
  const containers = new Set(services.map(({ container }) => container));
  const [container = ''] = containers.size === 1 ? containers : [];
  return [
    `${paint(printable(what), 'yellow', color)}: now ${value(registered)}, with Portolan ${value(portolan)}`,
    ...(ids.length === 0 ? [] : [`  affects: ${ids.join(', ')}${more}`]),
    `  because: ${printable(because)}`,
    ...set.map((setting, index) => `  ${index === 0 ? 'set:' : 'or: '}     ${settingText(setting, container)}`),
  ];
}

export function othersText({ others }: Comparison): readonly string[] {
  if (others.length === 0) return [];
  return [
    'These services are not affected, because no registrator created them:',
    ...others.map(({ id, name }) => printable(id === name ? `  ${id}` : `  ${id} (${name})`)),
  ];
}

/**
 * Formats a setting as the label, Docker option or flag that the user would write, with the container that it applies
 * to.
 */
function settingText({ what, name, value, key, effect, container: other }: Setting, container: string): string {
  const where = other ?? container;
  const on = where === '' ? '' : ` on ${where}`;
  const given = value === undefined ? 'VALUE' : quoteForPasting(value);
  const then = effect === undefined ? '' : `, which ${effect}`;
  const written = {
    label: `label ${name}=${given}${on}`,
    port: `--publish ${given}:${name}${on}`,
    network: `the additional network ${quoteForPasting(name)}${on}`,
    flag: `${name}=${given}${key === undefined ? '' : ` (${key} in the agent's configuration)`}`,
  };
  return printable(`${written[what]}${then}`);
}
