/** Shows tags and metadata, which can be long and numerous. */
import type { JSX } from 'preact';

/**
 * Lists tags on one line. Tags that hold settings, such as `traefik.enable=true`, are grouped by their first segment
 * and shown as a count, such as `traefik.* (3)`.
 */
export function summarizeTags(tags: readonly string[]): string {
  const plain: string[] = [];
  const settings = new Map<string, number>();
  for (const tag of tags) {
    const namespace = /^([\w-]+)\.[^=]*=/.exec(tag)?.[1];
    if (namespace === undefined) plain.push(tag);
    else settings.set(namespace, (settings.get(namespace) ?? 0) + 1);
  }
  const counted = [...settings].map(([namespace, number]) => `${namespace}.* (${number})`);
  return [...plain, ...counted].join(', ');
}

export function TagSummary({ tags }: { readonly tags: readonly string[] }): JSX.Element {
  return <small>{summarizeTags(tags)}</small>;
}

export function TagList({ tags }: { readonly tags: readonly string[] }): JSX.Element {
  if (tags.length === 0) return <p class="muted">None</p>;
  return (
    <ul class="tag-list">
      {[...new Set(tags)].map((tag) => (
        <li key={tag}>{tag}</li>
      ))}
    </ul>
  );
}

export function PairList({
  pairs,
}: {
  readonly pairs: readonly (readonly [string, JSX.Element | string])[];
}): JSX.Element {
  if (pairs.length === 0) return <p class="muted">None</p>;
  return (
    <dl class="pairs">
      {pairs.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
