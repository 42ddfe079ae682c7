/**
 * The operations page, with the servers, the leader, the failure tolerance and links to the datacenter-wide records.
 */
import type { JSX } from 'preact';
import type { DatacenterView } from '../../http/index.ts';
import { count, datacenterRows, summarizeDatacenters } from '../../views/index.ts';
import { clock, now } from '../components/live-time.ts';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, Health } from '../components/status-icon.tsx';
import { type Live, useLive } from '../data/live-query.ts';
import { datacenter, pageUrl } from '../router.ts';
import { settings } from '../settings.ts';
import { kinds } from './record-kinds.tsx';

/** The response of `/v1/operator/autopilot/health`. */
interface Autopilot {
  readonly Healthy: boolean;
  readonly FailureTolerance: number;
  readonly Servers: readonly {
    readonly ID: string;
    readonly Name: string;
    readonly Address: string;
    readonly Leader: boolean;
    readonly Voter: boolean;
    readonly Healthy: boolean;
    readonly LastContact: string;
    readonly LastIndex: number;
    readonly StableSince: string;
  }[];
}

export function OperatePage(): JSX.Element {
  const dc = encodeURIComponent(datacenter.value);
  const health = useLive<Autopilot>(`/v1/operator/autopilot/health?dc=${dc}`, parseHealth);
  // An unhealthy cluster returns its report with status 429, so the body of that error is used as the data.
  const live: Live<Autopilot> =
    health.error?.status === 429 ? { data: JSON.parse(health.error.message) as Autopilot } : health;
  return (
    <>
      <Loaded live={live} what="view the servers" needs={[{ resource: 'operator' }]}>
        {(data) => <Servers health={data} />}
      </Loaded>
      <Datacenters />
      <div class="pad above">
        <table class="plain">
          <tbody>
            {Object.entries(kinds).map(([path, { title, about }]) => (
              <tr key={path}>
                <td>
                  <a href={pageUrl(...path.split('/'))}>{title}</a>
                </td>
                <td>{about}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

/** Lists the datacenters if there is more than one. */
function Datacenters(): JSX.Element | null {
  const { data } = useLive<readonly DatacenterView[]>('/v1/internal/ui/datacenters');
  if (data === undefined || data.length < 2) return null;
  const lines = datacenterRows(data, now.value);
  return (
    <>
      <div class="title">
        <h2>Datacenters</h2>
        <p class="say">{summarizeDatacenters(data)}</p>
      </div>
      <SplitTable
        kind="nodes short"
        label="Datacenters"
        head={[
          { place: 'land', children: 'Datacenter' },
          { place: 'port', children: 'Servers' },
          { place: 'name', children: 'Leader' },
          { place: 'addr', children: 'Replication' },
          { place: 'health last', children: 'Health' },
        ]}
      >
        {lines.map(({ name, state, servers, leader, copy, why }) => (
          <Row
            key={name}
            cells={[
              {
                place: 'land',
                children: <a href={`${settings.contentPath}${encodeURIComponent(name)}/operate`}>{name}</a>,
              },
              { place: 'port', children: servers },
              {
                place: 'name',
                children: (
                  <>
                    <DividerIcon state={state} />
                    {leader}
                  </>
                ),
              },
              { place: 'addr', children: copy },
              { place: 'health last', children: <Health state={state} line={why} /> },
            ]}
          />
        ))}
      </SplitTable>
    </>
  );
}

const parseHealth = (text: string): unknown => JSON.parse(text);

function Servers({ health }: { readonly health: Autopilot }): JSX.Element {
  const { Servers: servers, FailureTolerance: tolerance } = health;
  const leader = servers.find(({ Leader }) => Leader);
  const newest = Math.max(...servers.map(({ LastIndex }) => LastIndex));
  const unhealthy = servers.filter(({ Healthy }) => !Healthy);
  return (
    <>
      <div class="title">
        <h1>Operations in {datacenter.value}</h1>
        <p class="say">
          {count(servers.length, 'server')}.{' '}
          {leader === undefined ? <b class="crit">The cluster has no leader.</b> : `The leader is ${leader.Name}.`}{' '}
          {unhealthy.length > 0 && (
            <b class="crit">
              {unhealthy.map(({ Name }) => Name).join(', ')} {unhealthy.length === 1 ? 'is' : 'are'} unhealthy.{' '}
            </b>
          )}
          <b>
            {tolerance === 0
              ? 'The cluster cannot tolerate a server failure.'
              : `The cluster can tolerate ${count(tolerance, 'server failure')}.`}
          </b>
        </p>
      </div>
      <SplitTable
        kind="nodes short"
        label="Servers"
        head={[
          { place: 'land', children: 'Server' },
          { place: 'port', children: 'Voter' },
          { place: 'name', children: 'Role' },
          { place: 'addr', children: 'Raft index' },
          { place: 'health last', children: 'Health' },
        ]}
      >
        {servers.map((server) => (
          <Row
            key={server.ID}
            cells={[
              {
                place: 'land',
                children: (
                  <>
                    <b>{server.Name}</b>
                    <small>
                      <span class="again">, </span>
                      {server.Address}
                    </small>
                  </>
                ),
              },
              { place: 'port', children: server.Voter ? 'yes' : 'no' },
              {
                place: 'name',
                children: (
                  <>
                    <DividerIcon state={server.Healthy ? 'passing' : 'critical'} />
                    {server.Leader
                      ? 'leader'
                      : server.Voter
                        ? `follower, last contact ${server.LastContact} ago`
                        : 'non-voter'}
                    <small>stable since {clock(Date.parse(server.StableSince))}</small>
                  </>
                ),
              },
              {
                place: 'addr',
                children: `${server.LastIndex.toLocaleString('en')}${
                  server.LastIndex < newest ? `, ${count(newest - server.LastIndex, 'entry', 'entries')} behind` : ''
                }`,
              },
              { place: 'health last', children: <Health state={server.Healthy ? 'passing' : 'critical'} /> },
            ]}
          />
        ))}
      </SplitTable>
    </>
  );
}
