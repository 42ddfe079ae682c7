/**
 * Parses the XML subset that AWS query APIs return: elements, text, the five named entities and numeric entities.
 * Declarations, comments and attributes are skipped. Document types are rejected, because they allow external entity
 * and entity expansion attacks.
 *
 * No library is used: `fast-xml-parser` adds six packages and processes document types.
 */

export interface XmlElement {
  readonly name: string;
  readonly children: readonly XmlElement[];
  /** The element's direct character data, trimmed and with entities resolved. */
  readonly text: string;
}

/** The maximum nesting depth. The responses that Portolan reads are at most about ten levels deep. */
const depthMax = 64;

const entities = new Map(Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }));

/** Matches one token: a comment, a declaration or processing instruction, a CDATA section, a tag, or text. */
const tokenPattern =
  /<!--[\s\S]*?-->|<\?[\s\S]*?\?>|<!\[CDATA\[([\s\S]*?)\]\]>|<(\/?)([A-Za-z_][\w.:-]*)((?:\s+[\w.:-]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*)\s*(\/?)>|([^<]+)/y;

interface OpenElement {
  readonly name: string;
  readonly children: XmlElement[];
  text: string;
}

/**
 * Returns the root element.
 * @throws Error with the position of invalid or unsupported XML.
 */
export function parseXml(document: string): XmlElement {
  const open: OpenElement[] = [];
  let root: XmlElement | undefined;
  const fail = (what: string, at: number): never => {
    throw new Error(`invalid or unsupported XML: ${what} at character ${at}`);
  };
  const close = (at: number): void => {
    const { name, children, text } = open.pop()!;
    const element: XmlElement = { name, children, text: text.trim() };
    const parent = open.at(-1);
    if (parent !== undefined) parent.children.push(element);
    else if (root === undefined) root = element;
    else fail('a second root element', at);
  };

  tokenPattern.lastIndex = 0;
  let at = 0;
  while (at < document.length) {
    tokenPattern.lastIndex = at;
    const match = tokenPattern.exec(document);
    if (match === null) return fail(JSON.stringify(document.slice(at, at + 20)), at);
    const [whole, section, closing, name, , empty, text] = match;
    const characters = section ?? (text === undefined ? undefined : resolveEntities(text, at));
    if (characters !== undefined) {
      const element = open.at(-1);
      if (element !== undefined) element.text += characters;
      // A byte order mark before the root element passes this check, because trim() treats it as whitespace.
      else if (characters.trim() !== '') fail('text outside the root element', at);
    } else if (name !== undefined) {
      if (closing === '/') {
        if (open.at(-1)?.name !== name) fail(`</${name}> closes ${open.at(-1)?.name ?? 'nothing'}`, at);
        close(at);
      } else {
        if (open.length >= depthMax) fail(`more than ${depthMax} levels`, at);
        open.push({ name, children: [], text: '' });
        if (empty === '/') close(at);
      }
    }
    at += whole.length;
  }
  if (open.length > 0) fail(`<${open.at(-1)!.name}> is not closed`, at);
  return root ?? fail('no element', at);
}

function resolveEntities(text: string, at: number): string {
  return text.replace(/&([^;]{0,10});?/g, (whole, name: string) => {
    const [, hex, decimal] = /^#(?:x([\da-fA-F]+)|(\d+))$/.exec(name) ?? [];
    const code = hex !== undefined ? Number.parseInt(hex, 16) : Number(decimal ?? Number.NaN);
    const resolved = entities.get(name) ?? (code <= 0x10_ff_ff ? String.fromCodePoint(code) : undefined);
    if (resolved === undefined || !whole.endsWith(';'))
      throw new Error(`invalid or unsupported XML: entity &${name} after character ${at}`);
    return resolved;
  });
}

/** Returns the elements at a path of names: `descend(root, 'reservationSet', 'item')`. */
export function descend(element: XmlElement, ...path: readonly string[]): readonly XmlElement[] {
  return path.reduce<readonly XmlElement[]>(
    (found, name) => found.flatMap(({ children }) => children.filter((child) => child.name === name)),
    [element],
  );
}

/** Returns the text of the first element at a path, or undefined if the element is missing or empty. */
export function textAt(element: XmlElement, ...path: readonly string[]): string | undefined {
  return descend(element, ...path)[0]?.text || undefined;
}
