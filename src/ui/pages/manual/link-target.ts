/** Resolves the links of the manual, which are relative to the files of the repository. */
type LinkTarget =
  /** `page` is the path in the built-in manual, with the anchor of the link. */
  | { readonly type: 'page'; readonly page: string }
  /** The agent does not serve this file of the repository. */
  | { readonly type: 'file'; readonly path: string };

/** The built-in manual has this file of the top level beside the contents of `docs/`. */
const changelog = 'CHANGELOG.md';

/** @param file The path in the built-in manual of the page that has the link. */
export function resolveLink(target: string, file: string): LinkTarget {
  const { pathname, hash } = new URL(target, file === changelog ? `file:///${file}` : `file:///docs/${file}`);
  const path = pathname.slice(1);
  const page = path === changelog ? path : /^docs\/(.*\.md)$/.exec(path)?.[1];
  return page === undefined ? { type: 'file', path } : { type: 'page', page: page + hash };
}
