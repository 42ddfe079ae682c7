/** Lists the servers with their health. Without a leader, it lists the Raft configuration and the quorum instead. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { type Member, memberStatus, raftAddressOf, type ServerShortage } from '../../../base/model/index.ts';
import { count, formatList, leftMemberText, type State } from '../../../views/index.ts';
import { Empty } from '../../components/data-states.tsx';
import { clock } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { MissingServers } from '../../components/missing-servers.tsx';
import { isLeaderless, type Live, useLive, usePolled } from '../../data/live-query.ts';
import { useMembers, useServerShortage } from '../../data/members.ts';
import { datacenter, inDatacenter, manualUrl } from '../../router.ts';
import { settings } from '../../embedded-settings.ts';
import { StatusRow, StatusTable } from './status-table.tsx';

interface Peer {
  readonly ID: string;
  readonly Address: string;
  readonly Voter: boolean;
}

interface ServerHealth extends Peer {
  readonly Name: string;
  readonly SerfStatus: string;
  readonly Leader: boolean;
  readonly Healthy: boolean;
  readonly LastContact: string;
  readonly LastIndex: number;
  readonly StableSince: string;
}

/** The response of `/v1/operator/autopilot/health`. */
interface Autopilot {
  readonly FailureTolerance: number;
  /** It is null until autopilot has run its first health check. */
  readonly Servers: readonly ServerHealth[] | null;
}

/** The response of `/v1/operator/raft/configuration`. */
interface RaftConfiguration {
  readonly Servers: readonly (Peer & { readonly Node: string })[];
}

const needs = [{ resource: 'operator' }] as const;

export function Servers(): JSX.Element {
  const title = `Operations in ${datacenter.value}`;
  const isLocal = datacenter.value === settings.datacenter;
  const isKnownLeaderless = isLocal && isLeaderless.value;
  const health = useLive<Autopilot>(isKnownLeaderless ? undefined : inDatacenter('/v1/operator/autopilot/health'));
  if (isKnownLeaderless || health.stale?.cause === 'leader') return <Quorum title={title} />;
  // An unhealthy cluster returns its report with status 429, so the body of that error is used as the data.
  const report = health.error?.status === 429 && health.error.message.startsWith('{') ? health.error.message : '';
  const live: Live<Autopilot> = report === '' ? health : { data: JSON.parse(report) as Autopilot, stale: health.stale };
  return (
    <Loaded live={live} title={title} what="view the servers" needs={needs}>
      {(data) => <HealthReport title={title} health={data} />}
    </Loaded>
  );
}

/** Rounds a Go duration, such as `32.835445ms`. */
function rounded(duration: string): string {
  if (/[nµ]s$/.test(duration)) return 'under 1 ms';
  return duration.replaceAll(/([\d.]+)([a-z]+)/g, (_, value, unit) => `${Math.round(Number(value))} ${unit} `).trim();
}

function roleOf({ Leader, Voter, LastContact }: ServerHealth): string {
  if (Leader) return 'leader';
  const role = Voter ? 'follower' : 'non-voter';
  // A negative duration means that the server has not had contact with the leader.
  return LastContact.startsWith('-') ? `${role}, no contact` : `${role}, last contact ${rounded(LastContact)} ago`;
}

/** Returns the missing servers that are no longer among these members of the Raft configuration. */
const removedServers = (shortage: ServerShortage | undefined, names: readonly string[]): readonly Member[] =>
  shortage?.missing.filter(({ Name }) => !names.includes(Name)) ?? [];

const downSentence = (names: readonly string[]): string =>
  `${formatList(names)} ${names.length === 1 ? 'is' : 'are'} down. `;

function RemovedServerRows({ servers }: { readonly servers: readonly Member[] }): JSX.Element {
  return (
    <>
      {servers.map((server) => (
        <ServerRow
          key={server.Name}
          peer={{ Address: raftAddressOf(server), Voter: false }}
          name={server.Name}
          state="critical"
          reason={leftMemberText}
          role="not in the Raft configuration"
          detail=""
        />
      ))}
    </>
  );
}

function HealthReport({ title, health }: { readonly title: string; readonly health: Autopilot }): JSX.Element {
  const { FailureTolerance: tolerance } = health;
  const servers = [...(health.Servers ?? [])].sort((a, b) => a.Name.localeCompare(b.Name));
  const leader = servers.find(({ Leader }) => Leader);
  const newest = Math.max(...servers.map(({ LastIndex }) => LastIndex));
  const unhealthy = servers.filter(({ Healthy }) => !Healthy).map(({ Name }) => Name);
  // The member list is only polled, and is read earlier when the leader reports a change.
  useEffect(useMembers().refetch, [servers.length, unhealthy.length]);
  const shortage = useServerShortage();
  const removed = removedServers(
    shortage,
    servers.map(({ Name }) => Name),
  );
  if (servers.length === 0) {
    return (
      <div class="title">
        <h1>{title}</h1>
        <Empty title="There is no health report yet.">The leader checks the servers shortly after its election.</Empty>
      </div>
    );
  }
  return (
    <>
      <div class="title">
        <h1>{title}</h1>
        <p class="summary">
          {removed.length > 0 && <b class="crit">{downSentence(removed.map(({ Name }) => Name))}</b>}
          {count(servers.length, 'server')}
          {removed.length > 0 && (servers.length === 1 ? ' remains' : ' remain')}.{' '}
          {leader !== undefined && `The leader is ${leader.Name}. `}
          {unhealthy.length > 0 && (
            <b class="crit">
              {formatList(unhealthy)} {unhealthy.length === 1 ? 'is' : 'are'} unhealthy.{' '}
            </b>
          )}
          <b>
            {tolerance === 0
              ? 'The cluster cannot tolerate a server failure.'
              : `The cluster can tolerate ${count(tolerance, 'server failure')}.`}
          </b>
        </p>
        <MissingServers shortage={shortage} />
      </div>
      <StatusTable label="Servers" columns={['Server', 'Voter', 'Role', 'Raft log']}>
        <RemovedServerRows servers={removed} />
        {servers.map((server) => (
          <ServerRow
            key={server.ID}
            peer={server}
            name={server.Name}
            state={server.Healthy ? 'passing' : 'critical'}
            reason={server.SerfStatus === 'alive' ? '' : `gossip status: ${server.SerfStatus}`}
            role={
              <>
                {roleOf(server)}
                <small>
                  {server.Healthy ? 'healthy' : 'unhealthy'} since {clock(Date.parse(server.StableSince))}
                </small>
              </>
            }
            detail={`index ${server.LastIndex.toLocaleString('en')}${
              server.LastIndex < newest ? `, ${count(newest - server.LastIndex, 'entry', 'entries')} behind` : ''
            }`}
          />
        ))}
      </StatusTable>
    </>
  );
}

/**
 * Shows the servers while there is no leader. Only a leader reports server health, so this view uses the Raft
 * configuration, which any server reports, and the gossip status of each server.
 */
function Quorum({ title }: { readonly title: string }): JSX.Element {
  const configuration = usePolled<RaftConfiguration>(inDatacenter('/v1/operator/raft/configuration?stale'));
  const members = useMembers();
  const shortage = useServerShortage();
  const stale = configuration.stale ?? { cause: 'leader', message: '', sinceMs: 0 };
  /**
   * Returns whether gossip reports the server as alive, or undefined if ACLs hide it or it is no longer in the member
   * list.
   */
  const isAlive = (name: string): boolean | undefined => {
    const member = members.data?.find(({ Name }) => Name === name);
    return member && member.Status === memberStatus.alive;
  };
  return (
    <Loaded
      live={configuration.data === undefined ? { ...configuration, stale } : configuration}
      title={title}
      what="view the servers"
      needs={needs}
    >
      {(data) => {
        const peers = [...data.Servers].sort((a, b) => a.Node.localeCompare(b.Node));
        const voters = peers.filter(({ Voter }) => Voter);
        const removed = removedServers(
          shortage,
          peers.map(({ Node }) => Node),
        );
        const failed = [
          ...voters.filter(({ Node }) => isAlive(Node) === false).map(({ Node }) => Node),
          ...removed.map(({ Name }) => Name),
        ];
        return (
          <>
            <div class="title">
              <h1>{title}</h1>
              <p class="summary">
                <b class="crit">The cluster has no leader.</b>{' '}
                {voters.length === 0
                  ? 'This server has not joined a Raft cluster yet.'
                  : `An election needs ${Math.floor(voters.length / 2) + 1} of ${count(voters.length, 'voter')}.`}{' '}
                {failed.length > 0 && <b>{downSentence(failed)}</b>}
                See <a href={manualUrl('operations/troubleshooting.md#no-cluster-leader')}>Troubleshooting</a>.
              </p>
            </div>
            <StatusTable label="Servers" columns={['Server', 'Voter', 'Role', 'Gossip status']}>
              <RemovedServerRows servers={removed} />
              {peers.map((peer) => {
                const alive = isAlive(peer.Node);
                return (
                  <ServerRow
                    key={peer.ID}
                    peer={peer}
                    name={peer.Node}
                    state={alive === undefined ? 'unchecked' : alive ? 'warning' : 'critical'}
                    reason={alive === true ? 'waiting for a quorum' : ''}
                    role={peer.Voter ? 'voter' : 'non-voter'}
                    detail={alive === undefined ? 'unknown' : alive ? 'alive' : 'down'}
                  />
                );
              })}
            </StatusTable>
          </>
        );
      }}
    </Loaded>
  );
}

function ServerRow(props: {
  readonly peer: Omit<Peer, 'ID'>;
  readonly name: string;
  readonly state: State;
  readonly reason: string;
  readonly role: ComponentChildren;
  readonly detail: string;
}): JSX.Element {
  const { peer, ...row } = props;
  const name = (
    <>
      <b>{props.name}</b>
      <small>
        <span class="narrow-only">, </span>
        {peer.Address}
      </small>
    </>
  );
  return <StatusRow {...row} name={name} quorum={peer.Voter ? 'yes' : 'no'} />;
}
