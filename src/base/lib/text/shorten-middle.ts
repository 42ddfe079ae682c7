/** Shortens a text in the middle. Most of what remains is its end, where a message has its cause. */
export function shortenMiddle(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const startLength = Math.floor(lengthMax / 3);
  const start = text.slice(0, startLength).replace(/\p{Cs}$/u, '');
  const end = text.slice(text.length - (lengthMax - startLength - 1)).replace(/^\p{Cs}/u, '');
  return `${start}…${end}`;
}
