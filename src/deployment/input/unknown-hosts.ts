/** Reads which hosts and members the script has not examined, and what the cluster knows of their containers. */
import { parseJson, type Report } from './report.ts';

/** A host whose containers the script could not list. */
export interface UnknownHost {
  readonly name: string;
  readonly address?: string;
  readonly cause: 'unreachable' | 'skipped' | 'unlisted' | 'failed';
  /** The containers with services that the cluster knows there. It is undefined if nothing is known. */
  readonly containerNames?: readonly string[];
  /** The deployed projects in its last report, including those without ports. It is undefined without a report. */
  readonly projects?: readonly string[];
}

/** One entry of `portolan ps -cluster -format=json`. */
interface Member {
  readonly node: string;
  readonly reportAgeMs: number | null;
  readonly rows: readonly { readonly container: string | null }[];
  readonly exits?: readonly { readonly container: string; readonly isRemoved: boolean }[];
  readonly deployed?: readonly { readonly project: string }[];
}

/** Host names ignore case. A name may omit the SSH user, because administrators log in as different users. */
export const hostKeyOf = (name: string): string => name.replace(/^.*@/, '').toLowerCase();

export const isSameHost = (a: string, b: string): boolean => hostKeyOf(a) === hostKeyOf(b);

export function readUnknownHosts(report: Report): readonly UnknownHost[] {
  const cluster = report.find('cluster');
  const members = cluster === undefined ? [] : parseJson<Member[]>(cluster.text, 'the containers of the cluster');
  const absent = (['unreachable', 'skipped'] as const).flatMap((cause) =>
    report.all(cause).map(({ words }): UnknownHost => ({ name: words[0]!, cause })),
  );
  const hosts = new Set(absent);
  for (const { words } of report.all('unlisted')) {
    const [name = '', status, address = ''] = words;
    const member = members.find(({ node }) => node === name);
    const stopped = (member?.exits ?? []).filter(({ isRemoved }) => !isRemoved);
    const containerNames = [...(member?.rows ?? []), ...stopped].flatMap(({ container }) => container ?? []);
    // A host that the script could not ask for its node name also appears as a member that is not listed.
    const listed = absent.find((host) => isSameHost(host.name, name) || isSameHost(host.name, address));
    if (listed !== undefined) {
      if (status === 'failed' || member === undefined) continue;
      hosts.delete(listed);
      hosts.add({ ...listed, containerNames });
      continue;
    }
    const cause = status === 'failed' ? 'failed' : 'unlisted';
    // A member that reports no containers, such as a Consul server, is not one of the Docker hosts.
    if (cause === 'unlisted' && member?.reportAgeMs === null && containerNames.length === 0) continue;
    const projects = (member?.deployed ?? []).map(({ project }) => project);
    const hasReport = typeof member?.reportAgeMs === 'number';
    hosts.add({
      name,
      address,
      cause,
      ...(member !== undefined && { containerNames }),
      ...(hasReport && { projects }),
    });
  }
  return [...hosts];
}
