/** Reads the block `x-portolan`, which gives the default hosts and the roles of paths, and switches the derivation on. */
import { posix } from 'node:path';

export const blockKey = 'x-portolan';

export type StatedRole = 'data' | 'copy';

export interface Block {
  /** The value that a service without `x-hosts` gets. */
  readonly hosts: unknown;
  /** Whether a derived port that is not published is private. */
  readonly hasPrivatePorts: boolean;
  /** The keys are normalized with {@link normalizePath}. */
  readonly paths: ReadonlyMap<string, StatedRole>;
  /** Each describes a mistake in the block, and its correction. */
  readonly errors: readonly string[];
}

const keys = ['hosts', 'ports', 'paths'];
const example = `${blockKey}: { hosts: 10.0.0.11 }`;

/** Returns a path in the form `./data`, `../data` or `~/data`. */
export function normalizePath(path: string): string {
  const normalized = posix.normalize(path).replace(/(?<=.)\/$/, '');
  return /^(?:\.{0,2}|~)(?:\/|$)/.test(normalized) ? normalized : `./${normalized}`;
}

/** Returns the line that states a role. It is the remedy in every message about the role of a path. */
export function roleLine(role: StatedRole, ...paths: readonly string[]): string {
  const keyOf = (path: string): string => (path !== '~' && /^[\w./~-]+$/.test(path) ? path : JSON.stringify(path));
  const entries = [...new Set(paths.map(normalizePath))].map((path) => `${keyOf(path)}: ${role}`);
  return `${blockKey}: { paths: { ${entries.join(', ')} } }`;
}

const isMapping = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

interface BlockReading {
  readonly block: Block | undefined;
  /** If the key holds the user's own extension, these are the reasons why it is not the block. */
  readonly ownBlockErrors: readonly string[];
}

/** A file may use the key for its own anchor. Such a value is not a valid block, and has none of the block's settings. */
export function readBlock(file: object): BlockReading {
  if (!(blockKey in file)) return { block: undefined, ownBlockErrors: [] };
  const value = file[blockKey] ?? {};
  const block = parseBlock(value);
  // An anchor for services can have their list of ports.
  const hasSetting =
    isMapping(value) &&
    ('hosts' in value ||
      ('ports' in value && !Array.isArray(value['ports'])) ||
      (isMapping(value['paths']) && Object.keys(value['paths']).some((path) => /^[.~]/.test(path))));
  return hasSetting || block.errors.length === 0
    ? { block, ownBlockErrors: [] }
    : { block: undefined, ownBlockErrors: block.errors };
}

function parseBlock(block: unknown): Block {
  if (!isMapping(block))
    return {
      hosts: undefined,
      hasPrivatePorts: true,
      paths: new Map(),
      errors: [`${blockKey} must be a mapping, as in:\n  ${example}`],
    };
  const { hosts, ports = 'private' } = block;
  const errors = Object.keys(block)
    .filter((key) => !keys.includes(key) && !key.startsWith('x-'))
    .map((key) => `${blockKey} has the unknown key ${JSON.stringify(key)}. Its keys are "hosts", "ports" and "paths".`);
  if (hosts !== undefined && namesIn(hosts).length === 0)
    errors.push(`${blockKey}.hosts is ${JSON.stringify(hosts)}, but must name at least one host, as in:\n  ${example}`);
  if (ports !== 'private' && ports !== 'ordinary')
    errors.push(`${blockKey}.ports is ${JSON.stringify(ports)}, but must be "private" or "ordinary".`);
  const { paths, errors: pathErrors } = parsePaths(block['paths'] ?? {});
  return { hosts, hasPrivatePorts: ports !== 'ordinary', paths, errors: [...errors, ...pathErrors] };
}

function parsePaths(value: unknown): Pick<Block, 'paths' | 'errors'> {
  const paths = new Map<string, StatedRole>();
  if (!isMapping(value))
    return { paths, errors: [`${blockKey}.paths must be a mapping, as in:\n  ${roleLine('data', './uploads')}`] };
  const errors: string[] = [];
  for (const [key, role] of Object.entries(value)) {
    const path = normalizePath(key);
    const subject = `${JSON.stringify(key)} in ${blockKey}.paths`;
    if (path.startsWith('/')) errors.push(`${subject} must be a relative path. An absolute one is always the host's.`);
    else if (role !== 'data' && role !== 'copy')
      errors.push(`${subject} is ${JSON.stringify(role)}, but must be "data" or "copy".`);
    else if ((paths.get(path) ?? role) !== role) errors.push(`${subject} is listed twice, with different roles.`);
    else paths.set(path, role);
  }
  return { paths, errors };
}

/** Reads a value of `x-hosts`, which is a string with commas or a list. Anchors nest lists. Any other value has no names. */
export function namesIn(value: unknown): readonly string[] {
  const entries: unknown[] = [value ?? []].flat(Infinity);
  if (!entries.every((entry) => typeof entry === 'string')) return [];
  return entries.flatMap((entry) => entry.split(/[\s,]+/)).filter((name) => name !== '');
}
