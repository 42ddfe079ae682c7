/**
 * Returns false if the path has a `.`, `..` or empty segment. The browser and the agent remove those, so a key such as
 * `app/../../acl/token/ID` would send the user's request and token to another resource.
 */
export function isCanonicalPath(pathAndQuery: string): boolean {
  const [path = ''] = pathAndQuery.split('?');
  return !/\/\/|\/\.\.?(?:\/|$)/.test(path.replaceAll(/%2f/gi, '/').replaceAll(/%2e/gi, '.'));
}
