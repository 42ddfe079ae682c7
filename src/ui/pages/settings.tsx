/** The settings page, with this tab's ACL token and the switch for keyboard shortcuts. */
import type { JSX } from 'preact';
import { LoginForm } from '../components/login.tsx';
import { keysOn, setKeysOn } from '../keyboard-shortcuts.ts';

export function SettingsPage(): JSX.Element {
  return (
    <>
      <div class="title">
        <h1>Settings</h1>
      </div>
      <div class="pad stack">
        <LoginForm />
        <label>
          <input type="checkbox" checked={keysOn.value} onChange={(event) => setKeysOn(event.currentTarget.checked)} />{' '}
          Enable keyboard shortcuts, such as <kbd>/</kbd> and <kbd>j</kbd>
        </label>
      </div>
    </>
  );
}
