/**
 * Checks whether a name can be looked up in DNS, as in `TAG.NAME.service.consul`. A name that fails the check is still
 * registered and available over HTTP, so the user notices the problem only if a warning is logged.
 */

/** The maximum length of a DNS label, in bytes (RFC 1035 §2.3.4). */
export const dnsLabelBytesMax = 63;
/** DNS query parsing escapes these characters with a backslash, so no query can match a name that contains one. */
const escapedCharacters = /[();@"\\]/;

/** Returns why DNS cannot find a service with this name, as a sentence fragment, or undefined if it can. */
export function serviceNameDnsProblem(name: string): string | undefined {
  return name.includes('.') ? 'it contains a dot, which separates DNS labels' : labelProblem(name);
}

/** Like {@link serviceNameDnsProblem}, for a node name, which may contain dots: `host.example.node.consul`. */
export function nodeNameDnsProblem(name: string): string | undefined {
  return name.split('.').map(labelProblem).find(Boolean);
}

/**
 * Like {@link nodeNameDnsProblem}, for a tag. A tag with `=`, `/` or a bracket is not reported, because it is a setting
 * for a program such as a proxy and is not meant for DNS.
 */
export function serviceTagDnsProblem(tag: string): string | undefined {
  if (/[=/()[\]{}]/.test(tag)) return undefined;
  return nodeNameDnsProblem(tag);
}

function labelProblem(label: string): string | undefined {
  if (label === '') return 'it contains an empty label';
  if (/\s/.test(label)) return 'it contains whitespace';
  const invalid = escapedCharacters.exec(label)?.[0] ?? /[^\x21-\x7e]/u.exec(label)?.[0];
  if (invalid !== undefined) return `it contains the character ${JSON.stringify(invalid)}`;
  const { length } = label;
  return length > dnsLabelBytesMax ? `it has ${length} characters, and the maximum is ${dnsLabelBytesMax}` : undefined;
}
