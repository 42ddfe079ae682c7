/** Whether the token of this tab may write something: no page shows a button that cannot work. */
import { useEffect, useState } from 'preact/hooks';
import { datacenter } from '../router.ts';
import { ask, token } from './api.ts';

export interface Right {
  /** `key`, `acl`, `intention`, `session`, `query`, `operator`, … */
  readonly resource: string;
  readonly segment?: string;
}

/** True until the agent says no: the write itself is refused with its reason, should that answer be missing. */
export function useMayWrite({ resource, segment = '' }: Right): boolean {
  const [may, setMay] = useState(true);
  const secret = token.value;
  const dc = datacenter.value;
  useEffect(() => {
    let isCurrent = true;
    const body = JSON.stringify([
      { Resource: resource, Access: 'write', ...(segment === '' ? {} : { Segment: segment }) },
    ]);
    ask(`/v1/internal/acl/authorize?dc=${encodeURIComponent(dc)}`, { method: 'POST', body }).then(
      ({ text }) => {
        const [answer] = JSON.parse(text) as readonly { readonly Allow: boolean }[];
        if (isCurrent) setMay(answer?.Allow !== false);
      },
      () => isCurrent && setMay(true),
    );
    return () => {
      isCurrent = false;
    };
  }, [resource, segment, secret, dc]);
  return may;
}
