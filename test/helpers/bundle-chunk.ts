/** Wraps code as a lazily loaded chunk of the bundle, as deploy/build/build.mjs does. */
export function wrapChunk(code: string): string {
  return `(function(exports,require,module,__filename,__dirname,portolanLoadPart){${code}\n})`;
}
