import { type AgentClient, orMissing } from '../../../api-client/index.ts';
import { attempt, CliError, type CliIo, command } from '../../command.ts';
import { loadText } from '../../input.ts';
import { namespaceFlag, serverFlags, uint64Flag } from '../../shared-flags.ts';
import { readConfigEntry } from './write.ts';

export const configDelete = command({
  name: 'config delete',
  summary: 'Delete a config entry',
  description: [
    'Deletes the config entry that -kind and -name or -filename select. Without -cas, the command succeeds even if the entry does not exist.',
  ],
  flags: {
    ...serverFlags,
    ...namespaceFlag,
    kind: { kind: 'string', value: 'KIND', help: 'Kind of the entry.' },
    name: { kind: 'string', value: 'NAME', help: 'Name of the entry.' },
    filename: { kind: 'string', value: 'FILE', help: 'HCL or JSON file of the entry, or - for standard input.' },
    cas: { kind: 'bool', help: "Check-and-set: delete only if the entry's index equals -modify-index." },
    'modify-index': {
      kind: 'string',
      value: 'NUMBER',
      help: 'Expected modify index for -cas.',
      validate: (text) => uint64Flag('modify-index', text),
    },
  },
  async run({ io, values, out, client }) {
    const index = uint64Flag('modify-index', values['modify-index']);
    if (values.cas && index === 0n) throw new CliError('Must specify a -modify-index greater than 0 with -cas');
    if (!values.cas && index !== 0n) throw new CliError('Cannot specify -modify-index without -cas');
    if (values.filename && (values.kind || values.name)) {
      throw new CliError('Cannot combine -filename with -kind or -name');
    }
    const { kind = '', name = '' } = values.filename ? await readEntryFile(values.filename, io) : values;
    if (kind === '') throw new CliError('Must specify the -kind parameter');
    if (name === '') throw new CliError('Must specify the -name parameter');
    const path = `/v1/config/${kind}/${name}`;
    const failure = `Error deleting config entry ${kind}/${name}`;
    if (!values.cas) await attempt(failure, client().ok('DELETE', path));
    else if (!(await attempt(failure, deleteIfUnchanged(client(), path, index)))) {
      throw new CliError(`Config entry not deleted: ${kind}/${name} does not exist or has another modify index`);
    }
    out(`Config entry deleted: ${kind}/${name}`);
    return 0;
  },
});

async function readEntryFile(file: string, io: CliIo): Promise<{ readonly kind: string; readonly name: string }> {
  const entry = readConfigEntry(await loadText('Failed to load data', file === '-' ? file : `@${file}`, io));
  if (entry.name === '') throw new CliError(`The config entry in ${file} has no name`);
  return entry;
}

async function deleteIfUnchanged(agent: AgentClient, path: string, index: bigint): Promise<boolean> {
  // The index is also compared here, because a Consul 1.8 agent ignores `cas` in a deletion.
  const read = agent.json<{ readonly ModifyIndex: number | bigint }>('GET', path, { query: { consistent: true } });
  const current = await orMissing(read);
  if (current === undefined || BigInt(current.ModifyIndex) !== index) return false;
  return (await agent.json('DELETE', path, { query: { cas: index } })) !== false;
}
