const pattern = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

/** Whether `text` is a UUID in its usual form of 36 characters. */
export function isUuid(text: string): boolean {
  return pattern.test(text);
}

/**
 * Returns whether Consul accepts `text` as an ID to look up. The text must have 36 characters, which are pairs of
 * hexadecimal digits and up to four hyphens in any position. An accepted ID that is not a UUID matches nothing.
 */
export function isLookupId(text: string): boolean {
  return text.length === 36 && /^(?:[0-9a-f]{2}){16,18}$/i.test(text.replaceAll('-', ''));
}
