/**
 * Parses the documents of a YAML file, and yields periodically so that the event loop can run. Long files usually have
 * one long top-level list, such as `services`. The fully parsed elements of such a list are converted to YAML nodes
 * early. This releases their tokens, which take ten times the memory of the text.
 */
import { Composer, type CST, type Document, isMap, isSeq, Lexer, type ParsedNode, Parser, type YAMLError } from 'yaml';

const options = { version: '1.2', merge: false, prettyErrors: false, uniqueKeys: true } as const;
/** The number of tokens that are parsed between two yields, which takes far less than a millisecond. */
const tokensPerYield = 200;
/** Fully parsed list elements are converted to YAML nodes in batches, once the list has at least this many elements. */
const elementsMin = 50;

export interface YamlDocument {
  readonly contents: ParsedNode | null;
  readonly problem: YAMLError | undefined;
}

export function* parseYamlDocumentsSliced(text: string): Generator<void, readonly YamlDocument[]> {
  const parser = new Parser();
  const composer = new Composer(options);
  const composed: Document.Parsed[] = [];
  /** One entry per document, in order. The last entry belongs to the document being parsed. */
  const elements = [new FinishedElements()];
  let hasDirectives = false;
  const compose = (token: CST.Token): void => {
    hasDirectives ||= token.type === 'directive';
    if (token.type === 'document') elements.push(new FinishedElements());
    composed.push(...composer.next(token));
  };
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) compose(token);
    if (++count % tokensPerYield !== 0) continue;
    // A directive such as `%TAG` applies to a whole document, so list elements are converted early only if there is
    // none.
    if (!hasDirectives) elements.at(-1)!.takeFrom(parser.stack);
    yield;
  }
  for (const token of parser.end()) compose(token);
  composed.push(...composer.end());
  return composed.map((document, index) => elements[index]!.joinedWith(document));
}

class FinishedElements {
  readonly #errors: YAMLError[] = [];
  readonly #warnings: YAMLError[] = [];
  /**
   * The YAML nodes that were already built for each top-level list. The key is the source offset of the list's
   * remaining elements, which are not converted yet.
   */
  readonly #lists = new Map<number, { readonly from: number; readonly nodes: unknown[] }>();

  /** @param stack the parser's open tokens, outermost first. */
  takeFrom([document, map, list]: readonly CST.Token[]): void {
    if (document?.type !== 'document' || map?.type !== 'block-map' || list?.type !== 'block-seq') return;
    if (list.items.length < elementsMin || !isValue(map.items.at(-1)!)) return;
    // Leave the last two items in the list, because the parser may still modify them.
    const items = list.items.splice(0, list.items.length - 2);
    const composer = new Composer(options);
    const token: CST.Document = { type: 'document', offset: list.offset, start: [], value: { ...list, items } };
    const [part] = [...composer.next(token), ...composer.end()];
    this.#errors.push(...part!.errors);
    this.#warnings.push(...part!.warnings);
    const { items: nodes, range } = part!.contents as unknown as { items: unknown[]; range: readonly number[] };
    const before = this.#lists.get(list.offset) ?? { from: list.offset, nodes: [] };
    this.#lists.delete(list.offset);
    for (const node of nodes) before.nodes.push(node);
    list.offset = range[1]!;
    this.#lists.set(list.offset, before);
  }

  joinedWith({ contents, errors, warnings }: Document.Parsed): YamlDocument {
    if (isMap(contents)) {
      for (const { value } of contents.items) {
        const finished = isSeq(value) ? this.#lists.get(value.range[0]) : undefined;
        if (finished === undefined) continue;
        const list = value as unknown as { items: unknown[]; range: number[] };
        for (const node of list.items) finished.nodes.push(node);
        list.items = finished.nodes;
        list.range[0] = finished.from;
      }
    }
    return { contents, problem: first(this.#errors, errors) ?? first(this.#warnings, warnings) };
  }
}

/**
 * Returns whether the list that is being parsed is the untagged value of this map entry. That is the case if the entry
 * already has its colon and has no explicit tag.
 */
const isValue = ({ sep = [] }: CST.BlockMap['items'][number]): boolean =>
  sep.some(({ type }) => type === 'map-value-ind') && !sep.some(({ type }) => type === 'tag');

function first(early: readonly YAMLError[], late: readonly YAMLError[]): YAMLError | undefined {
  const [a, b] = [early[0], late[0]];
  return a === undefined || (b !== undefined && b.pos[0] < a.pos[0]) ? b : a;
}
