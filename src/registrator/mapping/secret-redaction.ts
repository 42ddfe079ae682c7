/**
 * Recognizes and redacts secrets in a container's environment. Applications use names such as `SERVICE_KEY` for their
 * own credentials, so a false positive is preferred to a leak. Every function takes linear time.
 */
import { isSecretName } from '../../lib/index.ts';

export const hidden = '<hidden>';

/** Matches a value that is a PEM private key, a JSON Web Token, or a Go database DSN with a password. */
const secretValue = /PRIVATE KEY-----|^(?:Bearer )?eyJ[\w-]+\.[\w-]+\.|^[^\s:@/]+:[^\s@]+@(?:tcp|unix)\(/;
/** A field of a query, a connection string or a JSON document, with its name as the first group. */
const field = /(?:^|[?&;\s])([\w.-]{1,64})=[^&;\s]|"([\w.-]{1,64})"\s*:\s*"[^"]/g;
/** A URL user name without a password is treated as a token if it has at least this many characters. */
const tokenUserLengthMin = 16;

export function isSecretValue(value: string): boolean {
  if (secretValue.test(value) || withoutUrlPasswords(value) !== value) return true;
  for (const [, parameter, property] of value.matchAll(field)) {
    if (isSecretName(parameter ?? property!)) return true;
  }
  return false;
}

export function looksSecret(name: string, value: string): boolean {
  return value !== '' && (isSecretName(name) || isSecretValue(value));
}

/** Replaces the password of every URL in the text. */
export function withoutUrlPasswords(text: string): string {
  if (!text.includes('@')) return text;
  return text
    .split('://')
    .map((rest, index) => (index === 0 ? rest : withoutLeadingPassword(rest)))
    .join('://');
}

/** Replaces the password and the query of every URL or path in the text. */
export function withoutUrlSecrets(text: string): string {
  return withoutUrlPasswords(text).replaceAll(/\?[^\s"]+/g, `?${hidden}`);
}

/**
 * Hides the password in the user info at the start of `rest`. Users often do not escape passwords, so a password
 * extends to the last `@`.
 * @param rest The text after `://`.
 */
function withoutLeadingPassword(rest: string): string {
  const url = /^\S*/.exec(rest)![0];
  const at = url.lastIndexOf('@');
  if (at < 0) return rest;
  const userInfo = url.slice(0, at);
  const user = /^[^:/?#[]*/.exec(userInfo)![0];
  if (user === userInfo) return user.length < tokenUserLengthMin ? rest : hidden + rest.slice(at);
  const isHostAndPort = /^:\d{1,5}[/?#,]/.test(userInfo.slice(user.length));
  if (userInfo[user.length] !== ':' || isHostAndPort) return rest;
  return `${user}:${hidden}${rest.slice(at)}`;
}
