/** Checks whether this tab's token has write access, so that pages can hide buttons that would fail. */
import { useEffect, useState } from 'preact/hooks';
import { datacenter } from '../router.ts';
import { apiRequest, token } from './api.ts';

export interface Permission {
  /** The ACL resource, such as `key`, `acl`, `intention`, `session`, `query` or `operator`. */
  readonly resource: string;
  readonly segment?: string;
}

/**
 * Returns true unless the agent denies the permission. If the check itself fails, a forbidden write still fails later
 * with its own error.
 */
export function useCanWrite({ resource, segment = '' }: Permission): boolean {
  const [canWrite, setCanWrite] = useState(true);
  const secret = token.value;
  const dc = datacenter.value;
  useEffect(() => {
    let isCurrent = true;
    const body = JSON.stringify([
      { Resource: resource, Access: 'write', ...(segment === '' ? {} : { Segment: segment }) },
    ]);
    apiRequest(`/v1/internal/acl/authorize?dc=${encodeURIComponent(dc)}`, { method: 'POST', body }).then(
      ({ text }) => {
        const [result] = JSON.parse(text) as readonly { readonly Allow: boolean }[];
        if (isCurrent) setCanWrite(result?.Allow !== false);
      },
      () => isCurrent && setCanWrite(true),
    );
    return () => {
      isCurrent = false;
    };
  }, [resource, segment, secret, dc]);
  return canWrite;
}
