/** Removes secrets from the settings that `/v1/agent/self` shows. */
import { isSecretSetting, redactSettings, redactUrl, redactUrls } from '../lib/index.ts';

const hidden = 'hidden';
/** The fields of checks and watch handlers that often contain credentials under arbitrary names. */
const opaqueFields = new Set(['header', 'body', 'scriptArgs', 'args', 'command']);
const urlFields = new Set(['http', 'url']);
/** The syntax of a setting in a cloud join string. */
const joinSetting = { name: /(?<![\w-])([\w-]+)=/g, value: /"(?:[^"\\]|\\.)*"|\S+/y };

/**
 * Replaces a secret with "hidden". Empty values, booleans and numbers are kept, because they only show how a feature is
 * configured.
 */
export function redacted(value: unknown): unknown {
  return value === '' || value === null || (typeof value !== 'string' && typeof value !== 'object') ? value : hidden;
}

/** Redacts the values of keys that are named like a secret, URL passwords and the credentials in join strings. */
export function sanitized(value: unknown): unknown {
  if (typeof value === 'string') return redactUrls(withoutCredentials(value));
  return mapChildren(value, (key, field) => (isSecretSetting(key) ? redacted(field) : sanitized(field)));
}

/** Like {@link sanitized}, for a service, check or watch. It also hides headers, bodies, commands and query strings. */
export function sanitizedDefinition(value: unknown): unknown {
  if (typeof value === 'string') return sanitized(value);
  return mapChildren(value, (key, field) => {
    if (opaqueFields.has(key) || isSecretSetting(key)) return redacted(field);
    if (urlFields.has(key) && typeof field === 'string') return redactUrl(field).replace(/\?.*/s, `?${hidden}`);
    return sanitizedDefinition(field);
  });
}

/**
 * Calls `map` on each field of an object or each element of a list. For list elements, the `key` argument is "". Other
 * values are returned unchanged.
 */
function mapChildren(value: unknown, map: (key: string, child: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map((element) => map('', element));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, map(key, field)]));
}

/** Redacts the credentials in a cloud join string such as `provider=aws … secret_access_key=x`. */
function withoutCredentials(text: string): string {
  return text.includes('provider=') ? redactSettings(text, joinSetting, hidden) : text;
}
