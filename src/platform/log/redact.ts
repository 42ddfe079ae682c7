/**
 * Removes secrets from the values of a log line before the line is serialized. The agent's own secrets are known; other
 * secrets are recognized by their context in URLs, command lines, join strings, headers and bodies.
 */
import { redactUrlPasswords } from '../../lib/index.ts';

export const hidden = '<hidden>';

/** Most values contain none of these words and need no further scan. */
const suspicious = /token|secret|passw|access_key|authorization|bearer|\/v1\/acl\//i;

/**
 * The names of fields that hold a secret. Lower-case `token` is excluded, because that field holds the kind of a token.
 */
const secretName = String.raw`(?:Token|BearerToken|X-Consul-Token|Authorization|(?=[\w-]*?(?:[Ss]ecret|[Pp]assword))[\w-]+)`;
const secretField = new RegExp(`^${secretName}$`);

/**
 * The first group of each pattern is kept. Every pattern must match in linear time: a pattern that scans a word starts
 * only at the beginning of that word, and it looks for keywords in a lookahead, into which the engine never backtracks.
 */
const patterns: readonly RegExp[] = [
  // `?token=x`, `--password=x`, `secret_access_key="x y"`, also percent-encoded in a path
  /(?<![\w-])(?=[\w-]*?(?:token|secret|passw|access_key))([\w-]+(?:=|%3d))(?:\\?"[^"]*"?|[^\s&;,"]+)/gi,
  // Matches `-token x`. The value must contain a digit, so that prose about the flag is not redacted.
  /(\s-[\w-]*(?:token|secret|password)\s+)(?=[^\s"]*\d)[^\s"]{8,}/gi,
  // `Authorization: Bearer x`, `X-Consul-Token: x`
  /((?:authorization|x-consul-token|x-vault-token)\s*:\s*)(?:(?:bearer|basic)\s+)?[^\s"]+/gi,
  /(\bBearer )[\w.~+/=-]{8,}/g,
  // `"SecretID":"x"`, also with escaped quotes
  new RegExp(String.raw`("${secretName}\\*"\s*:\s*\\*")[^"]+`, 'g'),
  // The legacy ACL API has the secret in its path.
  /(\/v1\/acl\/(?:info|clone|destroy|update|create)\/)[^?\s"]+/g,
];

/** Shorter secrets are not redacted, because they are too weak to protect and would match ordinary words. */
const knownLengthMin = 8;

export function isSecretField(name: string): boolean {
  return secretField.test(name);
}

/** @param known the agent's own secrets. */
export function withoutSecrets(text: string, known: readonly string[]): string {
  let safe = text;
  for (const secret of known) {
    if (secret.length >= knownLengthMin) safe = safe.replaceAll(secret, hidden);
  }
  safe = redactUrlPasswords(safe, hidden);
  if (!suspicious.test(safe)) return safe;
  for (const pattern of patterns) safe = safe.replace(pattern, `$1${hidden}`);
  return safe;
}
