/** The KV page, with a folder view of the keys on the left and the selected value on the right. */
import type { JSX } from 'preact';
import { count } from '../../views/index.ts';
import { Loaded } from '../components/loaded.tsx';
import { kvApi, kvPath } from '../data/kv-paths.ts';
import { useLive } from '../data/live-query.ts';
import { datacenter } from '../router.ts';
import { KvEditor, NewKey } from './kv-editor.tsx';

/** The maximum number of keys listed for one folder. The rest are only counted. */
const shownMax = 1_000;

/** @param path The decoded path after `/kv/`. A trailing `/edit` or `/create` selects the action. */
export function KvPage({ path }: { readonly path: string }): JSX.Element {
  const action = /(?:^|\/)(edit|create)$/.exec(path)?.[1];
  const place = action === undefined ? path : path.slice(0, -action.length).replace(/\/$/, '');
  const isFolder = action !== 'edit';
  const folder = isFolder
    ? place === '' || place.endsWith('/')
      ? place
      : `${place}/`
    : place.slice(0, place.lastIndexOf('/') + 1);
  const keys = useLive<readonly string[]>(kvApi(folder, '&keys&separator=/'));
  // A 404 means that the folder is empty.
  const live = keys.error?.status === 404 ? { data: [] } : keys;
  return (
    <div class={action === undefined ? 'split even' : 'split even detail'}>
      <div class="list">
        <div class="title">
          <h1>Key/Value</h1>
          <p>
            <Crumbs folder={folder} />
          </p>
        </div>
        <Loaded
          live={live}
          what="list the keys in this folder"
          needs={[{ resource: 'key', prefix: folder }]}
          isEmpty={(found) => found.length === 0}
        >
          {(found) => <Keys folder={folder} keys={found} selected={action === 'edit' ? place : ''} />}
        </Loaded>
      </div>
      <section class={action === undefined ? 'panel follows' : 'panel'} aria-label="Value">
        {action === 'edit' ? (
          <KvEditor key={place} name={place} />
        ) : action === 'create' ? (
          <NewKey key={folder} folder={folder} />
        ) : (
          <p class="muted">Select a key to view or edit its value.</p>
        )}
      </section>
    </div>
  );
}

function Crumbs({ folder }: { readonly folder: string }): JSX.Element {
  const names = folder.split('/').slice(0, -1);
  return (
    <>
      <a href={kvPath('')}>{datacenter.value}</a>
      {names.map((name, index) => (
        <span key={index}>
          {' / '}
          {index === names.length - 1 ? (
            <b>{name}</b>
          ) : (
            <a href={kvPath(`${names.slice(0, index + 1).join('/')}/`)}>{name}</a>
          )}
        </span>
      ))}
    </>
  );
}

function Keys(props: {
  readonly folder: string;
  readonly keys: readonly string[];
  readonly selected: string;
}): JSX.Element {
  const { folder, selected } = props;
  const keys = props.keys.filter((key) => key !== folder);
  return (
    <div class="pad">
      {keys.length === 0 ? (
        <p class="muted">This folder has no keys.</p>
      ) : (
        <table class="plain">
          <tbody>
            {keys.slice(0, shownMax).map((key) => {
              const isFolder = key.endsWith('/');
              return (
                <tr key={key} aria-current={key === selected ? 'true' : undefined}>
                  <td>
                    <a class="key" href={isFolder ? kvPath(key) : `${kvPath(key)}/edit`}>
                      {key.slice(folder.length) || key}
                    </a>
                  </td>
                </tr>
              );
            })}
          </tbody>
        </table>
      )}
      {keys.length > shownMax && <p class="muted above">and {count(keys.length - shownMax, 'more key')}</p>}
      <p class="above">
        <a class="button quiet" href={`${kvPath(folder)}${folder === '' || folder.endsWith('/') ? '' : '/'}create`}>
          New key{folder === '' ? '' : ` in ${folder}`}
        </a>
      </p>
    </div>
  );
}
