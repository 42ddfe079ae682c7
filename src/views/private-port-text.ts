/** Says who may call a private port, for `ps`, `doctor` and the web UI. */
import { type NodeService, readServiceMeta } from '../base/model/index.ts';
import { formatFullList } from './format.ts';

interface PrivatePortText {
  /** The text for a table, such as `private to shop_back`. */
  readonly label: string;
  /** The text within a sentence, such as `private to the network shop_back`. */
  readonly phrase: string;
  /** Who may call the port, in full sentences. */
  readonly description: string;
}

/** Returns undefined for an ordinary port. */
export function privatePortText(meta: NodeService['Meta'] | undefined): PrivatePortText | undefined {
  const { privateTo, containerPort } = readServiceMeta(meta);
  if (privateTo === undefined) return undefined;
  const programs = "the hosts' own programs";
  const names = formatFullList(privateTo);
  const [noun, networks] = privateTo.length === 1 ? ['network', 'that network'] : ['networks', 'these networks'];
  const phrase = `private to ${names === '' ? programs : `the ${noun} ${names}`}`;
  const callers =
    names === ''
      ? "They and containers on a host's network may call it"
      : `Containers on ${networks} and ${programs} may call it`;
  return {
    label: `private to ${names || 'the hosts'}`,
    phrase,
    description: `Port ${containerPort} is ${phrase}. ${callers}, and only by name.`,
  };
}

/** Describes the private ports of several instances. Instances with the same port and networks share one entry. */
export function describePrivatePorts(services: readonly Pick<NodeService, 'Meta'>[]): readonly string[] {
  return [...new Set(services.flatMap(({ Meta }) => privatePortText(Meta)?.description ?? []))];
}
