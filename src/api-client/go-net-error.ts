import { goConnectionError, notTlsText } from '../base/lib/index.ts';

/** Formats `error` like Go's HTTP client, without the method and URL prefix. */
export function goNetError(error: unknown): string {
  if (String((error as NodeJS.ErrnoException).code).startsWith('HPE_')) {
    return 'net/http: HTTP/1.x transport connection broken: malformed HTTP response';
  }
  const text = goConnectionError(error);
  return text === notTlsText ? 'http: server gave HTTP response to HTTPS client' : text;
}
