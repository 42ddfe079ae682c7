/** The banner that links to forms with unsaved input on other pages. */
import type { JSX } from 'preact';
import { discardDrafts, drafts } from '../data/drafts.ts';
import { currentPath } from '../router.ts';

export function DraftBanner(): JSX.Element | null {
  const others = [...drafts.value].filter(([url]) => url !== currentPath.value);
  if (others.length === 0) return null;
  return (
    <section class="drafts bar" aria-label="Unsaved changes">
      <b>Unsaved changes:</b>
      {others.map(([url, { label }]) => (
        <a key={url} href={url}>
          {label}
        </a>
      ))}
      <button class="link" type="button" onClick={() => discardDrafts(others.map(([url]) => url))}>
        Discard
      </button>
    </section>
  );
}
