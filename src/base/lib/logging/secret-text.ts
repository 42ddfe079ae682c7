/**
 * Removes secrets from the texts that the agent logs or publishes on its own initiative. The agent's own secrets are
 * known; other secrets are recognized by their context in URLs, command lines, join strings, headers and bodies.
 */
import { rewriteJsonStrings } from './json-strings.ts';
import { endBeforeEscapedQuote, isSecretSetting, redactSettings, redactUrls } from './redaction.ts';

export const hidden = '<hidden>';

/**
 * Matches `?token=x`, `--password=x` and `secret_access_key="x y"`, also if the `=` is percent-encoded. The quote in
 * `Get "/?token=": refused` closes a text with an empty value, so the cause after it is kept. An ellipsis stands for a
 * value that is already omitted.
 */
const assignment = {
  name: /(?<![\w-])([\w-]+)(?:=|%3d)/gi,
  value: /\\?"(?!: |\r?\n)[^"]*"?|(?!…["`])[^\s&;,"]+/y,
  isHarmless: isAssignedStatus,
};
/**
 * Matches a JSON field such as `"SecretID":"x"`, also if its quotes are escaped. The first quote may be hidden already, or
 * precede the text, as in a string that holds a document without its beginning.
 */
const jsonField = { name: /(?<=^|"|<hidden>)([\w-]+)\\*"\s*:\s*\\*"/g, value: /[^"]+/y, isHarmless: isStatus };
/** Matches the same names in a field of valid JSON. */
const jsonFieldName = /(?:^|")([\w-]+)\\*$/;

/** Health endpoints report components with names such as `auth` by these values, which state a cause and are no secret. */
const statusValue =
  /^(?:up|down|ok|(?:un)?healthy|unreachable|unavailable|failed|error|expired|missing|invalid|timeout|connection refused)$/i;
/** These states could also be weak passwords, so they are kept only if the name is not that of a credential. */
const ambiguousStatusValue =
  /^(?:pass(?:ed|ing)?|fail(?:ing|ure)?|warn(?:ing)?|critical|degraded|unknown|starting|running|ready|loaded|valid|(?:dis)?connected|available|reachable|enabled|disabled|on|off)$/i;
const credentialName = /pass|pw|(?:secret|token|credential|key|id|pin|psk|salt|pepper)[^a-z]*$/i;

/** A quick pre-check. The `patterns` run only on values that contain one of these words, which most do not. */
const suspicious = /token|secret|passw|authorization|bearer|\/v1\/acl\//i;

/** In each match, the first group is kept and the rest is replaced. Every pattern must run in linear time. */
const patterns: readonly RegExp[] = [
  // Matches `-token x`. The value must contain a digit, so that prose about the flag is not redacted.
  /(\s-[\w-]*(?:token|secret|password)\s+)(?=[^\s"]*\d)[^\s"]{8,}/gi,
  // Matches the headers `Authorization: Bearer x` and `X-Consul-Token: x`, but not the address `authorization:8080`.
  /((?:authorization|x-consul-token|x-vault-token)\s*:\s*)(?!\d{1,5}(?![\w.~+=-]))(?:(?:bearer|basic)\s+)?[^\s"]+/gi,
  /(\bBearer )[\w.~+/=-]{8,}/g,
  // The legacy ACL API has the secret in its path.
  /(\/v1\/acl\/(?:info|clone|destroy|update|create)\/)[^?\s"]+/g,
  // Users give the secret by mistake where the path needs an accessor.
  /(\/v1\/acl\/token\/)(?!self\b)[^/?\s"]+/g,
];

/** Matches the program in the error of a failed exec. runc repeats a path without quotes, in the error of `stat`. */
const runcProgram = /(?<=exec: ")((?:[^"\\]|\\.)*)(": stat [^]*?(?=: (?:no such|not a|permission|file name) |$))?/g;
const crunProgram = /(?<=executable file `)[^]*?(?=` not found|$)/g;

/**
 * The minimum length at which one of the agent's own secrets is redacted. A shorter one is too weak to be worth
 * protecting and would match ordinary words.
 */
const knownLengthMin = 8;

/** @param known the agent's own secrets. */
export function withoutSecrets(text: string, known: readonly string[]): string {
  const safe = withoutKnownSecrets(text, known);
  return rewriteJsonStrings(safe, { field: redactField, text: redactPlainText }) ?? redactPlainText(safe);
}

/** Redacts a text that callers with few permissions can read, such as a HEALTHCHECK's output or the cause of a problem. */
export function redactPublishedText(text: string, known: readonly string[] = []): string {
  const shortened = rewriteJsonStrings(text, { field: () => undefined, text: withoutArguments });
  return withoutSecrets(shortened ?? withoutArguments(text), known);
}

function withoutKnownSecrets(text: string, known: readonly string[]): string {
  let safe = text;
  for (const secret of known) {
    if (secret.length >= knownLengthMin) safe = safe.replaceAll(secret, hidden);
  }
  return safe;
}

function redactField(key: string, value: string): string | undefined {
  const name = jsonFieldName.exec(key)?.[1];
  return name === undefined || value === '' || !isSecretSetting(name) || isStatus(name, value) ? undefined : hidden;
}

function redactPlainText(text: string): string {
  let safe = redactUrls(text, hidden);
  if (safe.includes('=') || safe.includes('%')) safe = redactSettings(safe, assignment, hidden);
  if (safe.includes('"')) safe = redactSettings(safe, jsonField, hidden);
  if (!suspicious.test(safe)) return safe;
  for (const pattern of patterns) safe = safe.replace(pattern, redactMatch);
  return safe;
}

function redactMatch(match: string, kept: string, start: number, text: string): string {
  const end = start + match.length;
  return kept + hidden + text.slice(endBeforeEscapedQuote(text, end), end);
}

function isStatus(name: string, value: string): boolean {
  return statusValue.test(value) || (ambiguousStatusValue.test(value) && !credentialName.test(name));
}

/** In a URL or a variable, `auth=pass` is more likely a password than a state. */
function isAssignedStatus(name: string, value: string): boolean {
  return value.toLowerCase() !== 'pass' && isStatus(name, value);
}

/** A whole command line or a variable is often given as the program by mistake, and it can contain a secret. */
function withoutArguments(text: string): string {
  return text
    .replace(runcProgram, (whole, command: string, repetition: string | undefined) => {
      const shortened = shortenCommand(command);
      if (shortened === command) return whole;
      return repetition === undefined ? shortened : `${shortened}"`;
    })
    .replace(crunProgram, shortenCommand);
}

/** Keeps the first word and its separator. Go prints a line break or a tab with a backslash. */
function shortenCommand(command: string): string {
  const end = command.search(/[\s=\\]/);
  if (end < 0) return command;
  return `${command.slice(0, end)}${command[end] === '=' ? '=' : ' '}…`;
}
