/**
 * The page for one kind of datacenter-wide record. It lists the records and lets the user view, edit and delete one as
 * JSON.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { count } from '../../views/index.ts';
import { Problem } from '../components/action-error.tsx';
import { say } from '../components/live-region.tsx';
import { Denied, Loaded } from '../components/load-error.tsx';
import { ask } from '../data/api.ts';
import { refresh, useLive } from '../data/live-query.ts';
import { useMayWrite } from '../data/permissions.ts';
import { datacenter, go, to } from '../router.ts';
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
  const may = useMayWrite({ resource: kind.resource });
  return (
    <div class={selected === '' ? 'split even' : 'split even detail'}>
      <div class="list">
        <div class="title">
          <p>
            <a href={to('operate')}>Operate</a>
          </p>
          <h1>{kind.title}</h1>
        </div>
        <Loaded live={list} what={`see ${kind.title.toLowerCase()}`} rule={kind.rule.read}>
          {(entries) => <List path={path} kind={kind} entries={entries ?? []} selected={selected} may={may} />}
        </Loaded>
      </div>
      <section class={selected === '' ? 'panel follows' : 'panel'} aria-label={`One ${kind.one}`}>
        {selected === '' ? (
          list.data != null && <p class="muted">Open one to read it whole.</p>
        ) : selected === 'create' ? (
          <Editor key="create" path={path} kind={kind} id="" entry={kind.create?.template ?? {}} may={may} />
        ) : (
          <One key={selected} path={path} kind={kind} id={selected} entries={list.data ?? []} may={may} />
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
  readonly may: boolean;
}): JSX.Element {
  const { path, kind, entries, selected, may } = props;
  const pathOf = (key: string): string => to(...path.split('/'), key);
  return (
    <div class="pad">
      <p class="say">
        {entries.length === 0 ? `There is none yet.` : `${count(entries.length, kind.one, kind.title.toLowerCase())}.`}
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
      {kind.create !== undefined && may && (
        <p class="above">
          <a class="button quiet" href={pathOf('create')}>
            New {kind.one}
          </a>
        </p>
      )}
      {!may && (
        <div class="above">
          <Denied what="change these" rule={kind.rule.write} />
        </div>
      )}
    </div>
  );
}

function One(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly entries: readonly Entry[];
  readonly may: boolean;
}): JSX.Element {
  const { kind, id, entries } = props;
  const listed = entries.find((entry) => kind.keyOf(entry) === id);
  if (kind.read !== undefined) return <Whole {...props} read={kind.read(id)} />;
  if (listed === undefined) return <p>{`This ${kind.one} is not there, or no more.`}</p>;
  return <Editor {...props} entry={listed} />;
}

function Whole(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly may: boolean;
  readonly read: string;
}): JSX.Element {
  const whole = useLive<Entry>(inDatacenter(props.read));
  return (
    <Loaded live={whole} what={`see this ${props.kind.one}`} rule={props.kind.rule.read}>
      {(entry) => <Editor {...props} entry={entry} />}
    </Loaded>
  );
}

/** The fields that the servers maintain, which are hidden in the editor. */
const kept = new Set(['CreateIndex', 'ModifyIndex', 'CreateTime', 'Hash', 'CreatedAt', 'UpdatedAt', 'Precedence']);

function Editor(props: {
  readonly path: string;
  readonly kind: RecordKind;
  readonly id: string;
  readonly entry: Entry;
  readonly may: boolean;
}): JSX.Element {
  const { path, kind, id, entry, may } = props;
  const shown = Object.fromEntries(Object.entries(entry).filter(([name]) => !kept.has(name)));
  const [draft, setDraft] = useState(JSON.stringify(shown, null, 2));
  const [problem, setProblem] = useState('');
  const [isSure, setSure] = useState(false);
  const isNew = id === '';
  const write = isNew ? kind.create : kind.update?.(id);
  const run = async (method: 'PUT' | 'POST' | 'DELETE', target: string, body?: string): Promise<void> => {
    setProblem('');
    try {
      if (body !== undefined) JSON.parse(body);
      await ask(inDatacenter(target), { method, ...(body === undefined ? {} : { body }) });
      refresh(inDatacenter(kind.list));
      if (method === 'DELETE' || isNew || body === undefined) go(to(...path.split('/')));
      say(body === undefined ? 'Deleted' : 'Saved');
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  const remove = isNew ? undefined : kind.remove?.(id);
  return (
    <div class="stack">
      <div>
        <p class="back">
          <a href={to(...path.split('/'))}>All {kind.title.toLowerCase()}</a>
        </p>
        <h2>{isNew ? `New ${kind.one}` : kind.columns[0]![1](entry) || id}</h2>
      </div>
      <textarea
        aria-label={`The ${kind.one} as JSON`}
        spellcheck={false}
        readOnly={!may || write === undefined}
        value={draft}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
      <Problem text={problem} />
      {may && (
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
              onClick={() => (isSure ? void run(remove.method, remove.path) : setSure(true))}
            >
              {isSure ? `Yes, delete this ${kind.one}` : 'Delete'}
            </button>
          )}
        </div>
      )}
    </div>
  );
}
