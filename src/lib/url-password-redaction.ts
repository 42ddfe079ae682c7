/** Removes passwords from URLs before they are shown or stored. */
import { isSecretName } from './secret-names.ts';

/** The text that replaces a password. Go's `URL.Redacted` uses the same text. */
const mask = 'xxxxx';

/**
 * Matches the user and password of a URL. It runs in linear time, because a match starts at `://` and cannot contain
 * another slash.
 */
const userInfo = /(:\/\/[^\s/:]*:)[^\s/]+(?=@)/g;

/** Replaces the password of every URL in free text. */
export function redactUrlPasswords(text: string, replacement = mask): string {
  return text.replace(userInfo, (_match, prefix: string) => prefix + replacement);
}

/**
 * Replaces credentials at the start of a text whose beginning was cut off. The cut may have removed the `://` by which
 * {@link redactUrlPasswords} recognizes them.
 */
export function redactLeadingCredentials(text: string): string {
  return text.replace(/^\/{0,2}[^\s/]+(?=@)/, mask);
}

/** Replaces the password of one URL. The URL may be invalid, for example because its password contains a slash. */
export function redactUrl(url: string): string {
  if (!url.includes('@')) return url;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  const hasHost = parsed !== undefined && parsed.host !== '';
  if (hasHost && parsed.password === '') return url;
  const start = /^[^:/@]*:[/\\]+/.exec(url)?.[0].length ?? 0;
  const authorityLength = hasHost ? url.slice(start).search(/[/?#]/) : -1;
  const end = url.lastIndexOf('@', authorityLength < 0 ? url.length : start + authorityLength);
  const colon = url.indexOf(':', start);
  return colon < 0 || colon > end ? url : `${url.slice(0, colon + 1)}${mask}${url.slice(end)}`;
}

/** Like {@link redactUrl}, but also replaces the values of query parameters whose names look like secrets. */
export function redactUrlAndQuery(url: string): string {
  return redactUrl(url).replace(/\?.*/s, (query) => query.split('&').map(redactParameter).join('&'));
}

/** Redacts one `name=value` pair. A name can also follow a semicolon, or the `?` of a URL inside the value. */
function redactParameter(parameter: string): string {
  for (const match of parameter.matchAll(/(?:^|[?;])([^?;=]+)=(?=.)/gs)) {
    if (isSecretName(match[1]!)) return parameter.slice(0, match.index + match[0].length) + mask;
  }
  return parameter;
}
