/** The text of a part of the program as the build writes it (deploy/build/build.mjs). */
export function partOf(code: string): string {
  return `(function(exports,require,module,__filename,__dirname,portolanLoadPart){${code}\n})`;
}
