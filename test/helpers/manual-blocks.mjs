// Extracts the command blocks of a Markdown page. An HTML comment on the line before each block specifies how it is
// tested.
//
//   <!-- run, prints: TEXT --> The block runs as written against `portolan agent -dev` and must print TEXT.
//   <!-- run beside: … -->     All blocks of the page run against this agent command instead.
//   <!-- run for: 5 s -->      The block does not end by itself and is stopped after this time.
//   <!-- run by: FILE -->      The test in FILE runs the block, or its equivalent, in the environment that it needs.
//                              If only the release tier does so, ", before a release" follows the file,
//                              and for the tier nightly ", every night".
//   <!-- not run: REASON -->
const blocks =
  /^(?: *<!-- (run|not run)(?:,? (beside|for|by|prints))?(?:: (.*))? -->\n)?( *)```(?:sh|console)\n([^]*?)^ *```$/gm;

export function commandBlocks(text) {
  return [...text.matchAll(blocks)].map(([, verb, how, detail = '', indent, code]) => {
    const lines = code.split('\n').map((line) => (line.startsWith(indent) ? line.slice(indent.length) : line));
    const isTranscript = lines.some((line) => line.startsWith('$ '));
    const typed = isTranscript ? lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2)) : lines;
    return { mark: [verb, how].filter(Boolean).join(' '), detail, code: typed.join('\n') };
  });
}
