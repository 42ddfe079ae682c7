/**
 * Removes secrets from the texts that the agent logs or publishes on its own initiative. The agent's own secrets are
 * known; other secrets are recognized by their context in URLs, command lines, join strings, headers and bodies.
 */
import { decodeEscapes, escapeLevelsMax, findBetweenQuotes, toEscapedRanges } from './json-escapes.ts';
import { innermostValues, isJson, type JsonValue, valuesInFreeText, valuesOfJson } from './json-strings.ts';
import { endBeforeEscapedQuote, findSettings, findUrlPasswords, isSecretSetting } from './redaction.ts';
import { findHeaderSecrets } from './secret-headers.ts';
import { classifyName, isNumericPassword, isSecretUnder, isStatus, type NameKind } from './secret-names.ts';
import { findInPart, findInSequence, type RangeFinder, rangeOf, replaceRanges, type TextRange } from './text-ranges.ts';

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
/** Matches `secret.value=x` and `user[password]=x`. */
const dottedAssignment = {
  name: /(?<![\w.[\]-])(?=[\w-]*[.[])([\w.[\]-]+)=/g,
  value: /[^\s&;,"'\\=]+=*/y,
  // A state can end a sentence or a list, as in `(auth.example.com=down).`
  isHarmless: (name: string, value: string) => !isSecretUnder(classifyName(name), value.replace(/[)\]}]?[.:]?$/, '')),
};
/**
 * Matches a JSON field such as `"SecretID":"x"`, also if its quotes are escaped. The first quote may be hidden or
 * filled already, or precede the text, as in a string that holds a document without its beginning.
 */
const jsonField = { name: /(?<=^|["\ufffd]|<hidden>)([\w-]+)\\*"\s*:\s*\\*"/g, value: /[^"]+/y, isHarmless: isStatus };
/** Matches the same names in a field of valid JSON. */
const jsonFieldName = /(?:^|")([\w-]+)\\*$/;

/** A quick pre-check. The `patterns` run only on values that contain one of these words, which most do not. */
const suspicious = /token|secret|passw|authorization|bearer|\/v1\/acl\/|@(?:tcp|unix)\(|mysql|mariadb|-cli |curl /i;

const bearerToken = /(\bBearer )[\w.~+/=-]{8,}/g;

/** In each match, the first group is kept and the rest is replaced. Every pattern must run in linear time. */
const patterns: readonly RegExp[] = [
  // Matches `-token x`. The value must contain a digit, so that prose about the flag is not redacted.
  /(\s-[\w-]*(?:token|secret|password)\s+)(?=[^\s"]*\d)[^\s"]{8,}/gi,
  // Matches the headers `Authorization: Bearer x` and `X-Consul-Token: x`, but not the address `authorization:8080`.
  /((?:authorization|x-consul-token|x-vault-token)\s*:\s*)(?!\d{1,5}(?![\w.~+=-]))(?:(?:bearer|basic)\s+)?[^\s"]+/gi,
  bearerToken,
  // Go's MySQL driver has no scheme before the user, as in `app:x@tcp(db:3306)/shop`.
  /((?<![\w.:-])[\w.-]{1,64}:)[^\s"]{1,256}?(?=@(?:tcp|unix)\()/g,
  // MySQL's clients take the password directly after `-p`.
  /(\b(?:mysql|mariadb)(?:-?admin|-?dump)?(?: [^\s"]{1,64}){0,8}? -p)[^\s"]+/g,
  // A script with `set -x` prints its commands.
  /(\b(?:redis|valkey|keydb)-cli(?: [^\s"]{1,64}){0,8}? (?:-a|--pass) )(?:'[^']*'?|[^\s"]+)/g,
  /(\bcurl(?: [^\s"]{1,256}){0,8}? (?:-[a-zA-Z]{0,8}u ?|--user )'?[^\s":]{0,64}:)[^\s"]+/g,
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
  return redact(text, known, contextRules);
}

/** Redacts a text that callers with few permissions can read, such as the private output of a check or the cause of a problem. */
export function redactPublishedText(text: string, known: readonly string[] = []): string {
  return redact(text, known, [findArguments, ...contextRules]);
}

function redact(text: string, known: readonly string[], rules: readonly RangeFinder[]): string {
  let safe = text;
  for (const secret of known) {
    if (secret.length >= knownLengthMin) safe = safe.replaceAll(secret, hidden);
  }
  const search = { rules, level: 0, isInFreeText: false };
  const ranges = isJson(safe)
    ? [...searchJson(safe, 'ordinary', search), ...findUrlPasswordsWithEscapes(safe)]
    : searchFreeText(safe, search);
  return replaceRanges(safe, ranges, hidden);
}

/** A URL's user name is a token if it is long, so it is measured with all its escapes, as it is in free text. */
function findUrlPasswordsWithEscapes(json: string): readonly TextRange[] {
  if (!json.includes('@') || !json.includes('\\')) return [];
  return innermostValues(json).flatMap((value) => findInPart(json, value, findUrlPasswords));
}

interface Search {
  readonly rules: readonly RangeFinder[];
  /** How often the text has been decoded. */
  readonly level: number;
  /** Whether the text is a part of a free text, which has been searched with its escapes. */
  readonly isInFreeText: boolean;
}

/** Each range lies within one value, so that the cause in another one stays visible. */
function searchJson(text: string, kind: NameKind, search: Search): readonly TextRange[] {
  return valuesOfJson(text, kind).flatMap((value) =>
    findInPart(text, value, (content) => searchValue(content, value, search)),
  );
}

function searchFreeText(text: string, outer: Search): readonly TextRange[] {
  const search = { ...outer, isInFreeText: true };
  const inFields = valuesInFreeText(text)
    .filter(({ kind }) => kind === 'secret' || kind === 'nested')
    .flatMap((value) => findInPart(text, value, (content) => searchValue(content, value, search)));
  if (!/["\\]/.test(text)) return [...findByContext(text, search.rules), ...inFields];
  const inStrings = findBetweenQuotes(text, (part) =>
    /\\|[:=]./.test(part) ? searchString(part, 'ordinary', search) : [],
  );
  return [...findByContext(text, search.rules), ...inFields, ...inStrings];
}

function searchValue(content: string, { name = '', kind, isNumber }: JsonValue, search: Search): readonly TextRange[] {
  const whole = { start: 0, end: content.length };
  if (isNumber) return isNumericPassword(name, content) ? [whole] : [];
  // In free text, `jsonField` applies the same rule.
  const simpleName = search.isInFreeText ? '' : (jsonFieldName.exec(name)?.[1] ?? '');
  if (content !== '' && isSecretSetting(simpleName) && !isStatus(simpleName, content)) return [whole];
  return searchString(content, kind, search);
}

/** @param content The text between two quotes, with its escapes. */
function searchString(content: string, kind: NameKind, search: Search): readonly TextRange[] {
  const { rules, level, isInFreeText } = search;
  const decoded = level < escapeLevelsMax ? decodeEscapes(content) : content;
  const deeper = { ...search, level: level + 1 };
  if (decoded !== content && isJson(decoded)) return toEscapedRanges(content, searchJson(decoded, kind, deeper));
  if (isSecretUnder(kind, decoded)) return [{ start: 0, end: content.length }];
  if (decoded === content) return [...findByContext(content, rules), ...findInPrintedObjects(content)];
  // A backslash can also be a part of a secret, so both forms are searched.
  return [
    ...(isInFreeText ? [] : findByContext(content, rules)),
    ...toEscapedRanges(content, searchFreeText(decoded, deeper)),
  ];
}

/** Finds the secrets in a form such as `{'password': 'x'}`, which needs no escapes inside a string. */
const findInPrintedObjects: RangeFinder = (text) =>
  valuesInFreeText(text).filter(
    ({ start, end, kind, isNumber }) => !isNumber && isSecretUnder(kind, text.slice(start, end)),
  );

/** The order matters, because each rule sees the earlier results as one word. */
const contextRules: readonly RangeFinder[] = [
  findUrlPasswords,
  (text) => (/[=%]/.test(text) ? findSettings(text, assignment) : []),
  (text) => (text.includes('"') ? findSettings(text, jsonField) : []),
  (text) => (suspicious.test(text) ? findInSequence(text, patternRules) : []),
];
const patternRules = patterns.map((pattern) => (text: string) => findAfterFirstGroup(text, pattern));

function findByContext(text: string, rules: readonly RangeFinder[]): readonly TextRange[] {
  const inSequence = findInSequence(text, rules);
  const ranges = inSequence.length === 0 ? inSequence : [...inSequence, ...findWithCoveredNames(text)];
  return /[:=]./.test(text) ? [...ranges, ...findSettings(text, dottedAssignment), ...findHeaderSecrets(text)] : ranges;
}

/**
 * A found value can cover the name of the next secret, as in `token="password":"x"`, so the original text is searched
 * too. The other rules are not repeated, because their values would also cover the states after an escaped line break.
 */
function findWithCoveredNames(text: string): readonly TextRange[] {
  return [...findSettings(text, jsonField), ...findAfterFirstGroup(text, bearerToken)];
}

function findAfterFirstGroup(text: string, pattern: RegExp): readonly TextRange[] {
  return Array.from(text.matchAll(pattern), (match) => {
    const start = match.index + match[1]!.length;
    return { start, end: Math.max(start, endBeforeEscapedQuote(text, rangeOf(match).end)) };
  });
}

/** In a URL or a variable, `auth=pass` is more likely a password than a state. */
function isAssignedStatus(name: string, value: string): boolean {
  return value.toLowerCase() !== 'pass' && isStatus(name, value);
}

/** A whole command line or a variable is often given as the program by mistake, and it can contain a secret. */
function findArguments(text: string): readonly TextRange[] {
  if (!text.includes('exec')) return [];
  const ofRunc = Array.from(text.matchAll(runcProgram)).flatMap((match) => {
    const [, command = '', repetition] = match;
    const found = argumentsOf(command, match.index);
    if (found.length === 0 || repetition === undefined) return found;
    // The quote that closes the command is kept.
    return [...found, { start: match.index + command.length + 1, end: rangeOf(match).end, replacement: '' }];
  });
  return [...ofRunc, ...Array.from(text.matchAll(crunProgram)).flatMap((match) => argumentsOf(match[0], match.index))];
}

/** Keeps the first word and its separator. Go prints a line break or a tab with a backslash. */
function argumentsOf(command: string, position: number): readonly TextRange[] {
  const end = command.search(/[\s=\\]/);
  if (end < 0) return [];
  return [{ start: position + end, end: position + command.length, replacement: command[end] === '=' ? '=…' : ' …' }];
}
