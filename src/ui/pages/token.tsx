/** The settings page for this tab's ACL token, which also shows the token's description and policies. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { setToken, token } from '../data/api.ts';
import { useLive } from '../data/live-query.ts';
import { keysOn, setKeysOn } from '../keyboard-shortcuts.ts';

interface TokenSelf {
  readonly Description: string;
  readonly Policies: readonly { readonly Name: string }[] | null;
  readonly Roles: readonly { readonly Name: string }[] | null;
}

export function SettingPage(): JSX.Element {
  const [secret, setSecret] = useState('');
  const self = useLive<TokenSelf>('/v1/acl/token/self');
  const grants = [...(self.data?.Policies ?? []), ...(self.data?.Roles ?? [])].map(({ Name }) => Name);
  return (
    <>
      <div class="title">
        <h1>Settings</h1>
        <p class="say">
          {self.data !== undefined ? (
            <>
              Current token: <b>{self.data.Description || '(no description)'}</b>. Policies and roles:{' '}
              {grants.join(', ') || 'none'}.
            </>
          ) : self.error !== undefined && /disabled/i.test(self.error.message) ? (
            <b>ACLs are disabled. All clients have full access.</b>
          ) : token.value === '' ? (
            'You are not logged in.'
          ) : (
            <b class="crit">This token is invalid or has expired.</b>
          )}
        </p>
      </div>
      <form
        class="pad"
        onSubmit={(event) => {
          event.preventDefault();
          setToken(secret.trim());
          setSecret('');
        }}
      >
        <p>
          <label for="token">ACL token</label>
        </p>
        <p class="bar">
          <input
            id="token"
            class="field"
            type="password"
            autocomplete="off"
            value={secret}
            onInput={(event) => setSecret(event.currentTarget.value)}
          />
          <button class="button" type="submit">
            Log in
          </button>
          {token.value !== '' && (
            <button class="button quiet" type="button" onClick={() => setToken('')}>
              Log out
            </button>
          )}
        </p>
        <p class="muted">The token is stored only in this browser tab and is removed when you close the tab.</p>
        <p class="above">
          <label>
            <input
              type="checkbox"
              checked={keysOn.value}
              onChange={(event) => setKeysOn(event.currentTarget.checked)}
            />{' '}
            Enable keyboard shortcuts, such as <kbd>/</kbd> and <kbd>j</kbd>
          </label>
        </p>
      </form>
    </>
  );
}
