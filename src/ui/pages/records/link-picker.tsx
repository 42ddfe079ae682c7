/** Selects the policies or roles that a token or role links to. */
import type { JSX } from 'preact';
import { useContext, useMemo, useState } from 'preact/hooks';
import type { ACLLink } from '../../../base/model/index.ts';
import { count } from '../../../views/index.ts';
import { ReadOnly } from '../../components/form-fields.tsx';
import { usePolled } from '../../data/live-query.ts';
import { inDatacenter } from '../../router.ts';

/** The maximum number of matches shown, so that the next field is only a few Tab presses away. */
const matchesMax = 8;

interface Option extends ACLLink {
  readonly Description?: string;
}

export function LinkPicker(props: {
  readonly kind: 'policies' | 'roles';
  readonly label: string;
  readonly selected: readonly ACLLink[];
  readonly onChange: (links: readonly ACLLink[]) => void;
}): JSX.Element {
  const { kind, selected } = props;
  const isReadOnly = useContext(ReadOnly);
  const list = usePolled<readonly Option[] | null>(isReadOnly ? undefined : inDatacenter(`/v1/acl/${kind}`));
  const [filter, setFilter] = useState('');
  /** The IDs of the options that the user has unchecked. They stay visible, so that their checkbox keeps the focus. */
  const [cleared, setCleared] = useState<readonly string[]>([]);
  const options = useMemo(
    (): readonly Option[] =>
      [...new Map([...selected, ...(list.data ?? [])].map((option) => [option.ID, option])).values()].sort((a, b) =>
        a.Name.localeCompare(b.Name),
      ),
    [list.data, selected],
  );
  const isSelected = ({ ID }: ACLLink): boolean => selected.some((link) => link.ID === ID);
  const toggle = ({ ID, Name }: ACLLink): void => {
    const others = selected.filter((link) => link.ID !== ID);
    if (others.length < selected.length) setCleared([...cleared, ID]);
    props.onChange(others.length < selected.length ? others : [...selected, { ID, Name }]);
  };
  const matches = options.filter(({ Name }) => Name.toLowerCase().includes(filter.trim().toLowerCase()));
  const first = matches.slice(0, matchesMax);
  const shown = options.filter((option) => first.includes(option) || isSelected(option) || cleared.includes(option.ID));
  const hiddenCount = matches.filter((option) => !shown.includes(option)).length;
  const note = (): string => {
    if (isReadOnly) return selected.length === 0 ? 'None' : '';
    if (list.data === undefined) return list.error?.message ?? list.stale?.message ?? 'Loading…';
    if (options.length === 0) return `There are no ${kind}.`;
    if (matches.length === 0) return `No ${kind} match the filter.`;
    return hiddenCount > 0 ? `Use the filter to find ${count(hiddenCount, 'more entry', 'more entries')}.` : '';
  };
  return (
    <fieldset class="form-field picker" disabled={isReadOnly}>
      <legend>{props.label}</legend>
      {options.length > matchesMax && (
        <input
          class="field"
          aria-label={`Filter ${kind}`}
          placeholder={`Filter ${kind}`}
          value={filter}
          onInput={(event) => {
            setFilter(event.currentTarget.value);
            setCleared([]);
          }}
          onKeyDown={(event) => {
            if (event.key !== 'Enter') return;
            // Enter selects the only match instead of submitting the form.
            event.preventDefault();
            if (matches.length === 1) toggle(matches[0]!);
          }}
        />
      )}
      {shown.map((option) => (
        <label key={option.ID} class="option">
          <input type="checkbox" checked={isSelected(option)} onChange={() => toggle(option)} />
          <span>
            {option.Name} <small>{option.Description}</small>
          </span>
        </label>
      ))}
      {note() !== '' && <small>{note()}</small>}
    </fieldset>
  );
}
