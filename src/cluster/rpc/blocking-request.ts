/** Returns whether a request is a blocking query. */
export function isBlockingRequest(request: unknown): boolean {
  return ((request as { readonly MinQueryIndex?: number } | null)?.MinQueryIndex ?? 0) > 0;
}
