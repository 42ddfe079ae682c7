/**
 * Decodes standard base64 as Go does: padding is required, line breaks are skipped, and an error reports the first
 * invalid byte. Node's decoder silently accepts any input.
 */

/** @throws Error `illegal base64 data at input byte N`. */
export function decodeGoBase64(text: string): Buffer {
  const corrupt = (at: number): Error => new Error(`illegal base64 data at input byte ${at}`);
  const lineFeedsFrom = (at: number): number => at + /^[\r\n]*/.exec(text.slice(at))![0].length;
  const at = text.search(/[^A-Za-z\d+/\r\n]/);
  const digits = (at === -1 ? text : text.slice(0, at)).replaceAll(/[\r\n]/g, '').length;
  /** The number of digits in the last group of four. */
  const remainder = digits % 4;
  if (at === -1) {
    if (remainder !== 0) throw corrupt(text.length - remainder);
  } else {
    if (text[at] !== '=' || remainder < 2) throw corrupt(at);
    let end = at + 1;
    if (remainder === 2) {
      end = lineFeedsFrom(end);
      if (end === text.length) throw corrupt(end);
      if (text[end] !== '=') throw corrupt(end - 1);
      end++;
    }
    end = lineFeedsFrom(end);
    if (end < text.length) throw corrupt(end);
  }
  return Buffer.from(text, 'base64');
}
