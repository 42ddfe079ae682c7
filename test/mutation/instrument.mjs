// Compiles all mutants of a source file into one module. `globalThis.isMutated(id)` selects the mutant at run time.
import { parseAst } from 'vitest/node';

const boundaries = { '<': '<=', '<=': '<', '>': '>=', '>=': '>' };
const opposites = { min: 'max', max: 'min', some: 'every', every: 'some' };

/** Yields `[node, replacement]` for each mutant that a node gives rise to. A null replacement removes a statement. */
function* mutationsOf(node, source) {
  const textOf = ({ start, end }) => source.slice(start, end);
  const { type, operator, left, right, callee } = node;
  if (type === 'IfStatement' || type === 'ConditionalExpression')
    yield* [
      [node.test, 'true'],
      [node.test, 'false'],
    ];
  if (type === 'LogicalExpression' && operator !== '??') {
    for (const operand of [left, right]) yield [operand, String(operator === '&&')];
  }
  if (type === 'BinaryExpression' && operator in boundaries) {
    yield [node, `(${textOf(left)}) ${boundaries[operator]} (${textOf(right)})`];
  }
  if (type === 'BinaryExpression' && ['+', '-'].includes(operator) && right.value === 1) yield [right, '0'];
  if (type === 'Literal' && typeof node.value === 'boolean') yield [node, String(!node.value)];
  if (type === 'CallExpression' && Object.hasOwn(opposites, callee.property?.name)) {
    const { start, end, name } = callee.property;
    yield [node, source.slice(node.start, start) + opposites[name] + source.slice(end, node.end)];
  }
  if (type === 'ExpressionStatement' && !/^super\b|\b(logger|metrics)\.|^invariant\b/i.test(textOf(node))) {
    yield [node, null];
  }
}

/** Yields the nodes inside functions. Other code runs only once, before a mutant can be selected. */
function* nodesOf(node, isInFunction) {
  if (node === null || typeof node !== 'object' || node.type === 'TSLiteralType') return;
  if (isInFunction && 'type' in node) yield node;
  for (const child of Object.values(node)) yield* nodesOf(child, isInFunction || /Function/.test(node.type));
}

/** Returns the instrumented source. The ID of a mutant is also its description. */
export function instrument(path, source) {
  const ids = [];
  const insertions = [];
  for (const parent of nodesOf(parseAst(source, { lang: 'ts' }), false)) {
    for (const [{ start, end }, replacement] of mutationsOf(parent, source)) {
      const lines = source.slice(0, start).split('\n');
      const change = `${source.slice(start, end)}  ->  ${replacement ?? '(removed)'}`.replaceAll(/\n\s*/g, ' ');
      const order = ids.push(`${path}:${lines.length}:${lines.at(-1).length + 1}  ${change}`);
      const test = `globalThis.isMutated(${JSON.stringify(ids.at(-1))})`;
      const [before, after] =
        replacement === null ? [`{ if (!${test}) `, '}'] : [`(${test} ? (${replacement}) : `, ')'];
      // At one position, closing texts precede opening ones, and an outer node encloses an inner one.
      insertions.push({ at: start, rank: order, text: before }, { at: end, rank: -order, text: after });
    }
  }
  insertions.sort((a, b) => a.at - b.at || a.rank - b.rank);
  const parts = insertions.map(({ at, text }, n) => source.slice(insertions[n - 1]?.at ?? 0, at) + text);
  return { ids, code: parts.join('') + source.slice(insertions.at(-1)?.at ?? 0) };
}
