/**
 * The editor for one KV value. It saves with compare-and-set, and shows a concurrent change instead of overwriting it.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { bytes } from '../../views/index.ts';
import { ActionError } from '../components/action-error.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { announce } from '../components/live-region.tsx';
import { Denied } from '../components/data-states.tsx';
import { Loaded } from '../components/loaded.tsx';
import { apiRequest } from '../data/api.ts';
import { kvApi, kvPath } from '../data/kv-paths.ts';
import { describe, type KvRecord, parseKv } from '../data/kv-record.ts';
import { refresh, useLive } from '../data/live-query.ts';
import { useCanWrite } from '../data/permissions.ts';
import { navigate } from '../router.ts';

/** The number of bytes of a binary value that are shown. */
const hexBytes = 256;

export function KvEditor({ name }: { readonly name: string }): JSX.Element {
  const live = useLive<KvRecord>(kvApi(name), parseKv);
  const canWrite = useCanWrite({ resource: 'key', name });
  if (live.error?.status === 404) {
    return (
      <p>
        <b>The key {name} does not exist.</b> It may have been deleted.{' '}
        <a href={kvPath(name.slice(0, name.lastIndexOf('/') + 1))}>Back to folder</a>
      </p>
    );
  }
  return (
    <Loaded live={live} what={`read ${name}`} needs={[{ resource: 'key', name }]}>
      {(record) => <Value record={record} canWrite={canWrite} />}
    </Loaded>
  );
}

function Value({ record, canWrite }: { readonly record: KvRecord; readonly canWrite: boolean }): JSX.Element {
  /** `base` is the record that editing started from, and `draft` is the edited text. */
  const [base, setBase] = useState(record);
  const [draft, setDraft] = useState(record.text ?? '');
  const [problem, setProblem] = useState('');
  const [isConfirming, setConfirming] = useState(false);
  const short = record.key.slice(record.key.lastIndexOf('/') + 1);
  const isChanged = draft !== (base.text ?? '');
  const hasRemoteChange = record.version !== base.version;
  // If another client changed the key and the user has no unsaved edits, the editor shows the new value without a
  // prompt.
  if (hasRemoteChange && !isChanged) {
    setBase(record);
    setDraft(record.text ?? '');
  }
  const acceptRemote = (): void => {
    setBase(record);
    setDraft(record.text ?? '');
  };
  const put = async (body: string | Uint8Array<ArrayBuffer>, version: number): Promise<void> => {
    setProblem('');
    try {
      const path = `${kvApi(record.key)}&cas=${version}&flags=${record.flags}`;
      const { text } = await apiRequest(path, { method: 'PUT', body });
      if (text.trim() !== 'true') {
        setProblem('The key was not saved because another client modified it. Review the new value and save again.');
        refresh(kvApi(record.key));
        return;
      }
      const { text: now } = await apiRequest(kvApi(record.key));
      const saved = parseKv(now);
      setBase(saved);
      setDraft(saved.text ?? '');
      announce('Saved');
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  const remove = async (): Promise<void> => {
    try {
      const { text } = await apiRequest(`${kvApi(record.key)}&cas=${record.version}`, { method: 'DELETE' });
      if (text.trim() === 'true') navigate(kvPath(record.key.slice(0, record.key.lastIndexOf('/') + 1)));
      else setProblem('The key was not deleted because another client modified it.');
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <div class="stack">
      <div>
        <p class="back">
          <a href={kvPath(record.key.slice(0, record.key.lastIndexOf('/') + 1))}>Back to folder</a>
        </p>
        <h2>{short}</h2>
        <p class="muted">
          {describe(record)}, modify index {record.version}
          {record.flags !== '0' && `, flags ${record.flags}`}
          {record.session !== '' && ', locked by a session'}
        </p>
      </div>
      {!canWrite && <Denied what="edit this key" needs={[{ resource: 'key', access: 'write', name: record.key }]} />}
      {hasRemoteChange && isChanged && (
        <div class="note" role="alert">
          <p>
            <b>This key was modified while you were editing it.</b> Current value (modify index {record.version}):
          </p>
          <pre>{record.text ?? `Binary data (${bytes(record.bytes.length)})`}</pre>
          <p class="bar">
            <button class="button quiet" type="button" onClick={acceptRemote}>
              Discard my changes
            </button>
            <button class="button quiet" type="button" onClick={() => void put(draft, record.version)}>
              Overwrite
            </button>
          </p>
        </div>
      )}
      {record.text === undefined ? (
        <Binary record={record} canWrite={canWrite} put={put} />
      ) : (
        <textarea
          aria-label={`Value of ${short}`}
          spellcheck={false}
          readOnly={!canWrite}
          value={draft}
          onInput={(event) => setDraft(event.currentTarget.value)}
        />
      )}
      <ActionError text={problem} />
      {canWrite && (
        <div class="bar">
          {record.text !== undefined && (
            <>
              <button
                class="button"
                type="button"
                disabled={!isChanged || hasRemoteChange}
                onClick={() => void put(draft, base.version)}
              >
                Save
              </button>
              <span class="muted">Saves only if the modify index is still {base.version}</span>
            </>
          )}
          <button
            class="button quiet"
            type="button"
            onClick={() => (isConfirming ? void remove() : setConfirming(true))}
          >
            {isConfirming ? `Yes, delete ${short}` : 'Delete'}
          </button>
        </div>
      )}
      <section>
        <h3>CLI command</h3>
        <ul class="lines">
          <li>
            <CopyButton
              text={`portolan kv get ${/^[\w./-]+$/.test(record.key) ? record.key : JSON.stringify(record.key)}`}
            />
          </li>
        </ul>
      </section>
    </div>
  );
}

/** Shows a binary value, which a textarea would corrupt, as hex. The user can download it or replace it with a file. */
function Binary(props: {
  readonly record: KvRecord;
  readonly canWrite: boolean;
  readonly put: (body: Uint8Array<ArrayBuffer>, version: number) => Promise<void>;
}): JSX.Element {
  const { record, canWrite, put } = props;
  const hex = Array.from(record.bytes.slice(0, hexBytes), (byte) => byte.toString(16).padStart(2, '0')).join(' ');
  const save = (): void => {
    const url = URL.createObjectURL(new Blob([record.bytes]));
    const link = document.createElement('a');
    link.href = url;
    link.download = record.key.slice(record.key.lastIndexOf('/') + 1);
    link.click();
    URL.revokeObjectURL(url);
  };
  const replace = async (file: File | undefined): Promise<void> => {
    if (file !== undefined) await put(new Uint8Array(await file.arrayBuffer()), record.version);
  };
  return (
    <>
      <pre class="quote calm">
        {hex}
        {record.bytes.length > hexBytes ? ' …' : ''}
      </pre>
      <p class="bar">
        <button class="button quiet" type="button" onClick={save}>
          Download
        </button>
        {canWrite && (
          <label>
            Replace with a file:{' '}
            <input type="file" onChange={(event) => void replace(event.currentTarget.files?.[0])} />
          </label>
        )}
      </p>
    </>
  );
}

export function NewKey({ folder }: { readonly folder: string }): JSX.Element {
  const [name, setName] = useState('');
  const [value, setValue] = useState('');
  const [problem, setProblem] = useState('');
  const canWrite = useCanWrite({ resource: 'key', name: folder + name });
  const key = folder + name;
  const create = async (): Promise<void> => {
    try {
      // `cas=0` creates the key only if it does not exist.
      const { text } = await apiRequest(`${kvApi(key)}&cas=0`, { method: 'PUT', body: value });
      if (text.trim() === 'true') navigate(key.endsWith('/') ? kvPath(key) : `${kvPath(key)}/edit`);
      else setProblem(`The key ${key} already exists.`);
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  return (
    <form
      class="stack"
      onSubmit={(event) => {
        event.preventDefault();
        void create();
      }}
    >
      <h2>New key{folder === '' ? '' : ` in ${folder}`}</h2>
      {!canWrite && (
        <Denied what="create keys in this folder" needs={[{ resource: 'key', access: 'write', name: key }]} />
      )}
      <p>
        <label for="new-key">Key or folder (to create a folder, end the name with /)</label>
        <input id="new-key" class="field" value={name} onInput={(event) => setName(event.currentTarget.value)} />
      </p>
      <textarea
        aria-label="Value"
        spellcheck={false}
        value={value}
        onInput={(event) => setValue(event.currentTarget.value)}
      />
      <ActionError text={problem} />
      {canWrite && (
        <div class="bar">
          <button class="button" type="submit" disabled={name === ''}>
            Create
          </button>
        </div>
      )}
    </form>
  );
}
