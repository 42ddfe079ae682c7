/** Recognizes names of variables and parameters that usually hold a secret. A false positive is preferred to a leak. */

/** Parts of a name that indicate a secret wherever they occur. */
const secretPart = /passw|passphrase|passcode|secret|token|credential|base64|connection_?string|local_config/;
/** Words that indicate a secret only if they occur as a whole word in a name. */
const secretWord =
  /^(?:auth|authorization|bearer|cookie|creds?|dsn|hex|hmac|jwt|pepper|pin|psk|pw|salt|sig|signature)$/;
/** Word endings that indicate a secret, as in `masterkey` and `dbpass`. */
const secretEnding = /(?:keys?|pass|pwd)$/;
const harmlessWords: ReadonlySet<string> = new Set(['bypass', 'compass', 'hotkey', 'monkey', 'valkey']);

export function isSecretName(name: string): boolean {
  const lower = name.toLowerCase();
  if (secretPart.test(lower)) return true;
  return lower
    .split(/[^a-z]+/)
    .some((word) => secretWord.test(word) || (secretEnding.test(word) && !harmlessWords.has(word)));
}
