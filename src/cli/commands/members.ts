import type { AgentClient } from '../../api-client/index.ts';
import { hostPort } from '../../lib/index.ts';
import { type Member, memberStatus } from '../../model/index.ts';
import { attempt, CliError, command } from '../command.ts';
import { clientFlags, formatFlag, wantsJson } from '../flags.ts';
import { writeJson } from '../json-output.ts';
import type { DatacenterState } from '../shared/datacenter-status.ts';
import { byBytes, formatTable, paint } from '../terminal-text.ts';

/** The exit code when no member matches. Scripts use it to wait for a member. */
const noneExitCode = 2;

const statusNames = new Map<number, string>(Object.entries(memberStatus).map(([name, status]) => [status, name]));
const statusColors: Readonly<Record<string, 'green' | 'yellow' | 'red'>> = {
  alive: 'green',
  leaving: 'yellow',
  failed: 'red',
};

export const members = command({
  name: 'members',
  summary: 'List the members of the cluster',
  description: [
    'Prints the members of the gossip pool as this agent sees them. Ends with exit code 2 and prints nothing when none matches.',
    'With -wan and -detailed each datacenter is asked: whether it answers, and how old its copy of the primary datacenter is.',
  ],
  flags: {
    ...clientFlags,
    ...formatFlag,
    detailed: { kind: 'bool', help: 'Print all tags of each member.' },
    wan: { kind: 'bool', help: 'List the servers of all datacenters (WAN pool).' },
    status: { kind: 'string', value: 'REGEXP', help: 'Only members whose status matches. Default ".*".' },
    segment: { kind: 'string', value: 'NAME', help: 'Only members of this network segment. Default: all.' },
  },
  async run({ io, values, out, warn, color, client }) {
    const json = wantsJson(values.format);
    const matchesStatus = values.status === undefined ? () => true : await statusFilter(values.status);
    const listed = await attempt(
      'Error retrieving members',
      client().json<readonly Member[] | null>('GET', '/v1/agent/members', {
        query: { segment: values.segment ?? '_all', ...(values.wan && { wan: '1' }) },
        isSimpleGet: true,
      }),
    );
    // A client agent has no WAN pool and returns null.
    const rows = (listed ?? [])
      .map((member) => {
        const segment = member.Tags.role === 'consul' ? '<all>' : member.Tags.segment || '<default>';
        return { ...member, Tags: { ...member.Tags, segment }, status: statusNames.get(member.Status) ?? 'none' };
      })
      .filter(({ status }) => matchesStatus(status))
      .sort((a, b) => byBytes(a.Tags.segment, b.Tags.segment) || byBytes(a.Name, b.Name));
    // The LAN pool always contains the agent itself, so an empty list means that ACLs filtered it. Only terminals get
    // the warning, because scripts expect no output, as from Consul.
    if (io.isTTY && !listed?.length && !values.wan && !values.segment) {
      warn('No member may be seen with this token: it needs node:read. Give one with -token, or CONSUL_HTTP_TOKEN');
    }
    if (rows.length === 0) return noneExitCode;
    const states = values.wan && values.detailed ? await statesOf(client()) : undefined;
    const stateOf = ({ Tags }: Member): DatacenterState | undefined =>
      states?.find(({ view }) => view.Name === Tags.dc);
    if (json) {
      writeJson(
        io,
        rows.map(({ status, ...member }) => {
          const state = stateOf(member);
          return { ...member, StatusText: status, ...(state && { Datacenter: state.view }) };
        }),
      );
      return 0;
    }
    const common = rows.map(({ Name, Addr, Port, status }) => [
      Name,
      hostPort(Addr, Port),
      paint(status, statusColors[status] ?? 'yellow', color),
    ]);
    if (values.detailed) {
      out(
        formatTable([
          ['Node', 'Address', 'Status', 'Tags', ...(states ? ['Shared settings'] : [])],
          ...rows.map((member, i) => [
            ...common[i]!,
            Object.entries(member.Tags)
              .sort(([a], [b]) => byBytes(a, b))
              .map(([key, value]) => `${key}=${value}`)
              .join(','),
            ...(states ? [stateOf(member)?.shared ?? ''] : []),
          ]),
        ]),
      );
      return 0;
    }
    out(
      formatTable([
        ['Node', 'Address', 'Status', 'Type', 'Build', 'Protocol', 'DC', 'Segment'],
        ...rows.map(({ Tags }, i) => [...common[i]!, ...describe(Tags)]),
      ]),
    );
    return 0;
  },
});

async function statusFilter(pattern: string): Promise<(status: string) => boolean> {
  const { compileStatus } = await import('../shared/member-status-pattern.ts');
  try {
    return compileStatus(pattern);
  } catch (error) {
    throw new CliError(`Failed to compile status regexp: ${(error as Error).message}`, { cause: error });
  }
}

/** Returns undefined for a Consul agent, which lacks the endpoint. Its members are still listed. */
async function statesOf(client: AgentClient): Promise<readonly DatacenterState[] | undefined> {
  // The import is lazy, because this option is rare and the command must start quickly.
  const { datacenterStates } = await import('../shared/datacenter-status.ts');
  return await datacenterStates(client).catch(() => undefined);
}

function describe(tags: Readonly<Record<string, string>>): string[] {
  const type = { consul: 'server', node: 'client' }[tags.role ?? ''];
  if (type === undefined) return ['unknown', '', '', '', ''];
  return [type, (tags.build || '< 0.3').split(':')[0]!, tags.vsn ?? '', tags.dc ?? '', tags.segment ?? ''];
}
