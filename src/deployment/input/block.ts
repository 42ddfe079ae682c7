/** Reads the block `x-portolan`, which gives the default hosts and switches the derivation on. */

export const blockKey = 'x-portolan';

export interface Block {
  /** The value that a service without `x-hosts` gets. */
  readonly hosts: unknown;
  /** Whether a derived port that is not published is private. */
  readonly hasPrivatePorts: boolean;
  /** Each describes a mistake in the block, and its correction. */
  readonly errors: readonly string[];
}

const keys = ['hosts', 'ports'];
const example = `${blockKey}: { hosts: 10.0.0.11 }`;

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
    typeof value === 'object' && ('hosts' in value || ('ports' in value && !Array.isArray(value.ports)));
  return hasSetting || block.errors.length === 0
    ? { block, ownBlockErrors: [] }
    : { block: undefined, ownBlockErrors: block.errors };
}

function parseBlock(block: unknown): Block {
  if (typeof block !== 'object' || block === null || Array.isArray(block))
    return { hosts: undefined, hasPrivatePorts: true, errors: [`${blockKey} must be a mapping, as in:\n  ${example}`] };
  const { hosts, ports = 'private' } = block as Readonly<Record<string, unknown>>;
  const errors = Object.keys(block)
    .filter((key) => !keys.includes(key) && !key.startsWith('x-'))
    .map((key) => `${blockKey} has the unknown key ${JSON.stringify(key)}. Its keys are "hosts" and "ports".`);
  if (hosts !== undefined && namesIn(hosts).length === 0)
    errors.push(`${blockKey}.hosts is ${JSON.stringify(hosts)}, but must name at least one host, as in:\n  ${example}`);
  if (ports !== 'private' && ports !== 'ordinary')
    errors.push(`${blockKey}.ports is ${JSON.stringify(ports)}, but must be "private" or "ordinary".`);
  return { hosts, hasPrivatePorts: ports !== 'ordinary', errors };
}

/** Reads a value of `x-hosts`, which is a string with commas or a list. Anchors nest lists. Any other value has no names. */
export function namesIn(value: unknown): readonly string[] {
  const entries: unknown[] = [value ?? []].flat(Infinity);
  if (!entries.every((entry) => typeof entry === 'string')) return [];
  return entries.flatMap((entry) => entry.split(/[\s,]+/)).filter((name) => name !== '');
}
