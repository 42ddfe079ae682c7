/**
 * Whether a request reaches the path that it names. The browser and the agent remove `.`, `..` and empty segments, so a
 * key such as `app/../../acl/token/ID` would otherwise send the user's request and token to another resource.
 */
export function isCanonicalPath(pathAndQuery: string): boolean {
  const [path = ''] = pathAndQuery.split('?');
  return !/\/\/|\/\.\.?(?:\/|$)/.test(path.replaceAll(/%2f/gi, '/').replaceAll(/%2e/gi, '.'));
}
