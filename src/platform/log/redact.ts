/**
 * Removes secrets from the values of a log line before the line is serialized. The agent's own secrets are known; other
 * secrets are recognized by their context in URLs, command lines, join strings, headers and bodies.
 */
import { isSecretSetting, redactSettings, redactUrls } from '../../base/lib/index.ts';

export const hidden = '<hidden>';

/** Matches `?token=x`, `--password=x` and `secret_access_key="x y"`, also if the `=` is percent-encoded. */
const assignment = { name: /(?<![\w-])([\w-]+)(?:=|%3d)/gi, value: /\\?"[^"]*"?|[^\s&;,"]+/y };
/** Matches a JSON field such as `"SecretID":"x"`, also if its quotes are escaped. */
const jsonField = { name: /"([\w-]+)\\*"\s*:\s*\\*"/g, value: /[^"]+/y };

/** A quick pre-check. The `patterns` run only on values that contain one of these words, which most do not. */
const suspicious = /token|secret|passw|authorization|bearer|\/v1\/acl\//i;

/** In each match, the first group is kept and the rest is replaced. Every pattern must run in linear time. */
const patterns: readonly RegExp[] = [
  // Matches `-token x`. The value must contain a digit, so that prose about the flag is not redacted.
  /(\s-[\w-]*(?:token|secret|password)\s+)(?=[^\s"]*\d)[^\s"]{8,}/gi,
  // Matches the headers `Authorization: Bearer x` and `X-Consul-Token: x`.
  /((?:authorization|x-consul-token|x-vault-token)\s*:\s*)(?:(?:bearer|basic)\s+)?[^\s"]+/gi,
  /(\bBearer )[\w.~+/=-]{8,}/g,
  // The legacy ACL API has the secret in its path.
  /(\/v1\/acl\/(?:info|clone|destroy|update|create)\/)[^?\s"]+/g,
];

/**
 * The minimum length at which one of the agent's own secrets is redacted. A shorter one is too weak to be worth
 * protecting and would match ordinary words.
 */
const knownLengthMin = 8;

/** A log field named `token` holds the kind of a token, such as `agent`, rather than its secret. */
export function isSecretField(name: string): boolean {
  return name !== 'token' && isSecretSetting(name);
}

/** @param known the agent's own secrets. */
export function withoutSecrets(text: string, known: readonly string[]): string {
  let safe = text;
  for (const secret of known) {
    if (secret.length >= knownLengthMin) safe = safe.replaceAll(secret, hidden);
  }
  safe = redactUrls(safe, hidden);
  if (safe.includes('=') || safe.includes('%')) safe = redactSettings(safe, assignment, hidden);
  if (safe.includes('"')) safe = redactSettings(safe, jsonField, hidden);
  if (!suspicious.test(safe)) return safe;
  for (const pattern of patterns) safe = safe.replace(pattern, `$1${hidden}`);
  return safe;
}
