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
  const rights = [...(self.data?.Policies ?? []), ...(self.data?.Roles ?? [])].map(({ Name }) => Name);
  return (
    <>
      <div class="title">
        <h1>This tab</h1>
        <p class="say">
          {self.data !== undefined ? (
            <>
              You are <b>{self.data.Description || 'a token without a description'}</b>, with{' '}
              {rights.join(', ') || 'no policy'}.
            </>
          ) : self.error !== undefined && /disabled/i.test(self.error.message) ? (
            <b>Access control is off: everybody may do everything.</b>
          ) : token.value === '' ? (
            'You are nobody in particular.'
          ) : (
            <b class="crit">The agent does not know this token.</b>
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
            Use it
          </button>
          {token.value !== '' && (
            <button class="button quiet" type="button" onClick={() => setToken('')}>
              Forget it
            </button>
          )}
        </p>
        <p class="muted">It stays in this tab and is gone when the tab is closed.</p>
        <p class="above">
          <label>
            <input
              type="checkbox"
              checked={keysOn.value}
              onChange={(event) => setKeysOn(event.currentTarget.checked)}
            />{' '}
            Single keys work, as <kbd>/</kbd> and <kbd>j</kbd>
          </label>
        </p>
      </form>
    </>
  );
}
