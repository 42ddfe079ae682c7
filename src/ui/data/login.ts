/** Logs in with an ACL token, and reports which token the requests of this tab use. */
import type { ACLLink } from '../../model/index.ts';
import { anonymousTokenAccessor, globalManagementPolicyId } from './acl-constants.ts';
import { ApiError, apiRequest, setToken, token, tokenSelfPath, withQuery } from './api.ts';
import { isLeaderless, usePolled } from './live-query.ts';

/** The response of `/v1/acl/token/self`. */
export interface TokenSelf {
  readonly AccessorID: string;
  readonly Description: string;
  readonly Policies?: readonly ACLLink[] | null;
  readonly Roles?: readonly ACLLink[] | null;
  readonly ExpirationTime?: string;
}

export type Login =
  /** `invalid` means that the servers do not know this tab's token, and `disabled` that ACLs are disabled. */
  | { readonly state: 'unknown' | 'disabled' | 'anonymous' | 'invalid' }
  /** `default` means that the tab has no token, and the agent applies its default token. */
  | { readonly state: 'default' | 'valid'; readonly token: TokenSelf };

/** The servers report expired and deleted tokens in the same way, so the tab stores the expiration time. */
const expiryKey = 'portolan-token-expiry';

export function useLogin(): Login {
  const { data, error } = usePolled<TokenSelf>(tokenSelfPath);
  const hasToken = token.value !== '';
  if (error?.isAclDisabled === true) return { state: 'disabled' };
  if (error?.isDenied === true) return { state: hasToken ? 'invalid' : 'anonymous' };
  if (data === undefined) return { state: 'unknown' };
  if (hasToken) return { state: 'valid', token: data };
  return data.AccessorID === anonymousTokenAccessor ? { state: 'anonymous' } : { state: 'default', token: data };
}

/** Returns whether no ACL rule can hide data from this tab. */
export function isUnrestricted(login: Login): boolean {
  if (!('token' in login)) return login.state === 'disabled';
  const policies = login.token.Policies ?? [];
  return (
    policies.length === 1 && policies[0]!.ID === globalManagementPolicyId && (login.token.Roles ?? []).length === 0
  );
}

/** Returns the expiration time of this tab's token in ms if it has passed. */
export function expiredAtMs(): number | undefined {
  const expiryMs = Date.parse(sessionStorage.getItem(expiryKey) ?? '');
  return expiryMs <= Date.now() ? expiryMs : undefined;
}

/**
 * Verifies a secret and then uses it for all requests. A rejected secret does not replace the current one.
 * @throws Error with a message for the user.
 */
export async function logIn(secret: string): Promise<void> {
  // An HTTP header cannot carry other characters.
  if (!/^[ -~]+$/.test(secret)) throw new Error('A secret ID has only ASCII characters. Copy it again.');
  try {
    const { text } = await apiRequest(isLeaderless.peek() ? withQuery(tokenSelfPath, 'stale', '') : tokenSelfPath, {
      secret,
    });
    sessionStorage.setItem(expiryKey, (JSON.parse(text) as TokenSelf).ExpirationTime ?? '');
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.isDenied) {
      const message =
        'The token was not found. Enter its secret ID, not its accessor ID, and check that it has not expired or been deleted.';
      throw new Error(message, { cause: error });
    }
    // Without servers, the agent's recovery token still gives access to the local pages, so the secret is accepted.
    if (error.status < 500) throw error;
    sessionStorage.removeItem(expiryKey);
  }
  setToken(secret);
}

export function logOut(): void {
  sessionStorage.removeItem(expiryKey);
  setToken('');
}
