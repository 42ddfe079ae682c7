/** The modal dialogs for search and for the list of keyboard shortcuts. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { SummaryView } from '../../http/index.ts';
import { useSummary } from '../data/catalog-summary.ts';
import { keyList } from '../keyboard-shortcuts.ts';
import { go, to } from '../router.ts';

type Which = 'find' | 'keys';
export const openDialog = signal<Which | undefined>(undefined);

/** The maximum number of search results. */
const hitsMax = 9;

export function Dialogs(): JSX.Element | null {
  const which = openDialog.value;
  const dialog = useRef<HTMLDialogElement>(null);
  // A layout effect opens the dialog before the next key event, so that text typed right after `/` reaches the input.
  useLayoutEffect(() => {
    if (which !== undefined) dialog.current?.showModal();
  }, [which]);
  if (which === undefined) return null;
  const close = (): void => {
    openDialog.value = undefined;
  };
  return (
    <dialog
      ref={dialog}
      aria-label={which === 'find' ? 'Find' : 'Keys'}
      onClose={close}
      onClick={(event) => event.target === dialog.current && dialog.current?.close()}
    >
      {which === 'find' ? <Find close={() => dialog.current?.close()} /> : <Keys />}
    </dialog>
  );
}

function Keys(): JSX.Element {
  return (
    <>
      <h2>Keys</h2>
      <dl class="keys">
        {keyList.map(([keys, does]) => (
          <div key={keys} class="pair">
            <dt>
              {keys.split('  ').map((each) => (
                <kbd key={each}>{each}</kbd>
              ))}
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}

interface Hit {
  readonly name: string;
  readonly kind: string;
  readonly target: string;
}

const pages = (): readonly Hit[] => [
  { name: 'keys', kind: 'page', target: to('kv') },
  { name: 'operate', kind: 'page', target: to('operate') },
];

const hitsOf = ({ Services, Nodes, Containers }: SummaryView): readonly Hit[] => [
  ...Services.map(({ Name }) => ({ name: Name, kind: 'service', target: to('services', Name) })),
  ...Nodes.map(({ Node }) => ({ name: Node, kind: 'node', target: to('nodes', Node) })),
  ...Containers.map(({ Name, Node }) => ({
    name: Name,
    kind: 'container',
    target: to('nodes', Node, 'containers', Name),
  })),
];

/** Returns the best matches, with exact matches first and prefix matches next. */
function best(all: readonly Hit[], wanted: string): readonly Hit[] {
  const rank = (name: string): number => (name === wanted ? 0 : name.startsWith(wanted) ? 1 : 2);
  return all
    .map((hit) => ({ hit, name: hit.name.toLowerCase() }))
    .filter(({ name }) => name.includes(wanted))
    .sort((a, b) => rank(a.name) - rank(b.name))
    .slice(0, hitsMax)
    .map(({ hit }) => hit);
}

function Find({ close }: { readonly close: () => void }): JSX.Element {
  const [text, setText] = useState('');
  const [at, setAt] = useState(0);
  /** Whether Enter was pressed, possibly before the names were loaded. */
  const [isEntered, setEntered] = useState(false);
  const { data, refused, renew } = useSummary();
  // The summary may be stale, because its blocking query returns for service and node changes but not for containers.
  useEffect(renew, []);
  const all = useMemo(() => (data === undefined ? pages() : [...hitsOf(data), ...pages()]), [data]);
  const wanted = text.trim().toLowerCase();
  const hits = useMemo(() => best(all, wanted), [all, wanted]);
  const open = (hit: Hit | undefined): void => {
    if (hit === undefined) return;
    close();
    go(hit.target);
  };
  const isWaiting = data === undefined && refused === undefined;
  useEffect(() => {
    if (isEntered && !isWaiting) open(hits[at]);
  }, [isEntered, isWaiting]);
  return (
    <>
      <input
        aria-label="Find"
        placeholder="Service, node, container or page"
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setAt(0);
          setEntered(false);
        }}
        onKeyDown={(event) => {
          if (event.key === 'Enter') setEntered(true);
          else if (event.key === 'ArrowDown') setAt(Math.min(at + 1, hits.length - 1));
          else if (event.key === 'ArrowUp') setAt(Math.max(at - 1, 0));
          else return;
          event.preventDefault();
        }}
      />
      <ul>
        {hits.map((hit, index) => (
          <li key={hit.target}>
            <a class={index === at ? 'on' : ''} href={hit.target} onClick={close}>
              <span />
              <span>{hit.name}</span>
              <span class="muted">{hit.kind}</span>
            </a>
          </li>
        ))}
        {hits.length === 0 && <li class="pair muted">{isWaiting ? 'Asking…' : 'Nothing has this in its name.'}</li>}
      </ul>
    </>
  );
}
