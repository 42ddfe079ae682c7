/**
 * The page for one kind of datacenter-wide record. It lists the records and lets the user view, edit and delete one as
 * JSON.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { count } from '../../views/index.ts';
import { ActionError } from '../components/action-error.tsx';
import { announce } from '../components/live-region.tsx';
import { Denied } from '../components/data-states.tsx';
import { Loaded } from '../components/loaded.tsx';
import { apiRequest } from '../data/api.ts';
import { refresh, useLive } from '../data/live-query.ts';
import { useCanWrite } from '../data/permissions.ts';
import { datacenter, navigate, pageUrl } from '../router.ts';
import type { Entry, RecordKind } from './record-kinds.tsx';

const inDatacenter = (path: string): string =>
  `${path}${path.includes('?') ? '&' : '?'}dc=${encodeURIComponent(datacenter.value)}`;

export function RecordsPage(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly selected: string;
}): JSX.Element {
  const { path, kind, selected } = props;
  const list = useLive<readonly Entry[] | null>(inDatacenter(kind.list));
  const canWrite = useCanWrite({ resource: kind.resource });
  return (
    <div class={selected === '' ? 'split even' : 'split even detail'}>
      <div class="list">
        <div class="title">
          <p>
            <a href={pageUrl('operate')}>Operations</a>
          </p>
          <h1>{kind.title}</h1>
        </div>
        <Loaded live={list} what={`view ${kind.title.toLowerCase()}`} needs={[{ resource: kind.resource }]}>
          {(entries) => (
            <List path={path} kind={kind} entries={entries ?? []} selected={selected} canWrite={canWrite} />
          )}
        </Loaded>
      </div>
      <section class={selected === '' ? 'panel follows' : 'panel'} aria-label={`Selected ${kind.singular}`}>
        {selected === '' ? (
          list.data != null && <p class="muted">Select a row to view its details.</p>
        ) : selected === 'create' ? (
          <Editor key="create" path={path} kind={kind} id="" entry={kind.create?.template ?? {}} canWrite={canWrite} />
        ) : (
          <SelectedRecord
            key={selected}
            path={path}
            kind={kind}
            id={selected}
            entries={list.data ?? []}
            canWrite={canWrite}
          />
        )}
      </section>
    </div>
  );
}

function List(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly entries: readonly Entry[];
  readonly selected: string;
  readonly canWrite: boolean;
}): JSX.Element {
  const { path, kind, entries, selected, canWrite } = props;
  const pathOf = (key: string): string => pageUrl(...path.split('/'), key);
  return (
    <div class="pad">
      <p class="say">
        {entries.length === 0
          ? `There are no ${kind.title.toLowerCase()}.`
          : `${count(entries.length, kind.singular, kind.title.toLowerCase())}.`}
      </p>
      {entries.length > 0 && (
        <table class="plain above">
          <thead>
            <tr>
              {kind.columns.map(([name]) => (
                <th key={name}>{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {entries.map((entry) => {
              const key = kind.keyOf(entry);
              return (
                <tr key={key} aria-current={key === selected ? 'true' : undefined}>
                  {kind.columns.map(([name, cell], index) => (
                    <td key={name}>{index === 0 ? <a href={pathOf(key)}>{cell(entry) || key}</a> : cell(entry)}</td>
                  ))}
                </tr>
              );
            })}
          </tbody>
        </table>
      )}
      {kind.create !== undefined && canWrite && (
        <p class="above">
          <a class="button quiet" href={pathOf('create')}>
            New {kind.singular}
          </a>
        </p>
      )}
      {!canWrite && (
        <div class="above">
          <Denied what={`edit ${kind.title.toLowerCase()}`} needs={[{ resource: kind.resource, access: 'write' }]} />
        </div>
      )}
    </div>
  );
}

function SelectedRecord(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly entries: readonly Entry[];
  readonly canWrite: boolean;
}): JSX.Element {
  const { kind, id, entries } = props;
  const listed = entries.find((entry) => kind.keyOf(entry) === id);
  if (kind.read !== undefined) return <FullRecord {...props} read={kind.read(id)} />;
  if (listed === undefined) return <p>{`This ${kind.singular} does not exist. It may have been deleted.`}</p>;
  return <Editor {...props} entry={listed} />;
}

function FullRecord(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly canWrite: boolean;
  readonly read: string;
}): JSX.Element {
  const whole = useLive<Entry>(inDatacenter(props.read));
  return (
    <Loaded live={whole} what={`view this ${props.kind.singular}`} needs={[{ resource: props.kind.resource }]}>
      {(entry) => <Editor {...props} entry={entry} />}
    </Loaded>
  );
}

/** The fields that the servers maintain, which are hidden in the editor. */
const serverManagedFields = new Set([
  'CreateIndex',
  'ModifyIndex',
  'CreateTime',
  'Hash',
  'CreatedAt',
  'UpdatedAt',
  'Precedence',
]);

function Editor(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly entry: Entry;
  readonly canWrite: boolean;
}): JSX.Element {
  const { path, kind, id, entry, canWrite } = props;
  const shown = Object.fromEntries(Object.entries(entry).filter(([name]) => !serverManagedFields.has(name)));
  const [draft, setDraft] = useState(JSON.stringify(shown, null, 2));
  const [problem, setProblem] = useState('');
  const [isConfirming, setConfirming] = useState(false);
  const isNew = id === '';
  const write = isNew ? kind.create : kind.update?.(id);
  const run = async (method: 'PUT' | 'POST' | 'DELETE', target: string, body?: string): Promise<void> => {
    setProblem('');
    try {
      if (body !== undefined) JSON.parse(body);
      await apiRequest(inDatacenter(target), { method, ...(body === undefined ? {} : { body }) });
      refresh(inDatacenter(kind.list));
      if (method === 'DELETE' || isNew || body === undefined) navigate(pageUrl(...path.split('/')));
      announce(body === undefined ? 'Deleted' : 'Saved');
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  const remove = isNew ? undefined : kind.remove?.(id);
  return (
    <div class="stack">
      <div>
        <p class="back">
          <a href={pageUrl(...path.split('/'))}>All {kind.title.toLowerCase()}</a>
        </p>
        <h2>{isNew ? `New ${kind.singular}` : kind.columns[0]![1](entry) || id}</h2>
      </div>
      <textarea
        aria-label={`JSON definition of the ${kind.singular}`}
        spellcheck={false}
        readOnly={!canWrite || write === undefined}
        value={draft}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
      <ActionError text={problem} />
      {canWrite && (
        <div class="bar">
          {write !== undefined && (
            <button class="button" type="button" onClick={() => void run(write.method, write.path, draft)}>
              {isNew ? 'Create' : 'Save'}
            </button>
          )}
          {remove !== undefined && (
            <button
              class="button quiet"
              type="button"
              onClick={() => (isConfirming ? void run(remove.method, remove.path) : setConfirming(true))}
            >
              {isConfirming ? `Yes, delete this ${kind.singular}` : 'Delete'}
            </button>
          )}
        </div>
      )}
    </div>
  );
}
