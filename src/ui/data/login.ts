/** Reports which ACL token the requests of this tab use. */
import { token } from './api.ts';
import { usePolled } from './live-query.ts';

/** The response of `/v1/acl/token/self`. */
export interface TokenSelf {
  readonly AccessorID: string;
  readonly Description: string;
  readonly Policies?: readonly { readonly ID: string; readonly Name: string }[] | null;
  readonly Roles?: readonly { readonly Name: string }[] | null;
  readonly ExpirationTime?: string;
}

export type Login =
  /** `invalid` means that the servers do not know this tab's token, and `disabled` that ACLs are disabled. */
  | { readonly state: 'unknown' | 'disabled' | 'anonymous' | 'invalid' }
  /** `default` means that the tab has no token, and the agent applies its default token. */
  | { readonly state: 'default' | 'valid'; readonly token: TokenSelf };

const selfPath = '/v1/acl/token/self';
const anonymousAccessor = '00000000-0000-0000-0000-000000000002';
const globalManagementId = '00000000-0000-0000-0000-000000000001';

export function useLogin(): Login {
  const { data, error } = usePolled<TokenSelf>(selfPath);
  const hasToken = token.value !== '';
  if (error?.isAclDisabled === true) return { state: 'disabled' };
  if (error?.isDenied === true) return { state: hasToken ? 'invalid' : 'anonymous' };
  if (data === undefined) return { state: 'unknown' };
  if (hasToken) return { state: 'valid', token: data };
  return data.AccessorID === anonymousAccessor ? { state: 'anonymous' } : { state: 'default', token: data };
}

/** Returns whether no ACL rule can hide data from this tab. */
export function isUnrestricted(login: Login): boolean {
  if (!('token' in login)) return login.state === 'disabled';
  const policies = login.token.Policies ?? [];
  return policies.length === 1 && policies[0]!.ID === globalManagementId && (login.token.Roles ?? []).length === 0;
}
