/** The page for one service, with the health of its instances and example queries. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { CheckServiceNode, ReceivedHostReport } from '../../../base/model/index.ts';
import {
  absenceFindings,
  availabilityOf,
  containerOfInstance,
  degradedByCalls,
  deployedServicesOf,
  describeRevisions,
  failedCallsText,
  type FailingContainer,
  failingContainersIn,
  findingsOf,
  shortImage,
  bySeverity,
  count,
  countHealth,
  formatList,
  hostPort,
  sortedStateOf,
  type DisplayedHealth,
  healthOf,
  isDiscoverable,
  privatePortText,
  reportedChangeMs,
  revisionOf,
} from '../../../views/index.ts';
import { Empty, Loading } from '../../components/data-states.tsx';
import { age, clock, now } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { StatusIcon } from '../../components/status-icon.tsx';
import { useServicesWithFailedCalls } from '../../data/failed-calls.ts';
import { type HostReports, useHostReports } from '../../data/host-reports.ts';
import { pageUrl } from '../../router.ts';
import { Clauses, failingClause } from '../catalog/count-summary.tsx';
import { ExampleLink } from '../catalog/example-link.tsx';
import { FindingList } from '../catalog/finding-list.tsx';
import { HealthLabel, removedHealth } from '../catalog/health-cell.tsx';
import { namedCells, NamedRow } from '../catalog/named-row.tsx';
import type { HeldRow } from '../catalog/stable-row-order.ts';
import { HeldTable } from '../catalog/stable-order-table.tsx';
import { addressOf, instanceName, instanceUrl, useInstances } from '../catalog/instance-accessors.ts';
import { DirectAddress, PermittedCallers } from '../catalog/private-ports.tsx';
import { QueryExamples } from '../catalog/query-examples.tsx';
import { TagList, TagSummary } from '../catalog/tags-and-metadata.tsx';
import { ConnectByName } from './connect-by-name.tsx';
import { DeployedServicePage } from './deployed-service-page.tsx';

interface Instance extends CheckServiceNode {
  readonly health: DisplayedHealth;
  readonly report: ReceivedHostReport | undefined;
  /** The wall-clock time at which it got its state, in ms. */
  readonly sinceMs: number | undefined;
}

/** The maximum number of records in a DNS response over UDP. */
const udpRecordsMax = 3;
/** The maximum number of tags listed. A tag that differs for each instance would otherwise fill the panel. */
const tagsMax = 100;

/** The maximum number of findings listed. The table shows every instance. */
const findingsMax = 50;
/** How often the ages in the findings are updated, in ms. A service can have thousands of instances. */
const findingsRefreshMs = 10_000;

export function ServicePage({ name }: { readonly name: string }): JSX.Element {
  const live = useInstances(name);
  const hosts = useHostReports(['name', name], live.data);
  return (
    <Loaded
      live={live}
      title={name}
      what={`view the service ${name}`}
      needs={[{ resource: 'service', name }, { resource: 'node' }]}
      isEmpty={(data) => data.length === 0}
    >
      {(data) =>
        data.length === 0 ? (
          <NoInstances name={name} hosts={hosts} />
        ) : (
          <Service name={name} data={data} reports={hosts.reports} />
        )
      }
    </Loaded>
  );
}

function NoInstances({ name, hosts }: { readonly name: string; readonly hosts: HostReports }): JSX.Element {
  const { reports, isLoading, gap } = hosts;
  const failures = findingsOf([], reports, now.value);
  const deployed = deployedServicesOf(reports).find((service) => service.name === name);
  if (deployed !== undefined) return <DeployedServicePage service={deployed} findings={failures} />;
  const findings = [...failures, ...absenceFindings(name, reports, failures, now.value)];
  return (
    <>
      <div class="title">
        <h1 class="service-name">{name}</h1>
        {isLoading ? (
          <Loading />
        ) : findings.some(({ severity }) => severity === 'critical') ? (
          <p class="summary">
            <StatusIcon state="critical" /> <b class="crit">unavailable</b>: This service has no instances.
          </p>
        ) : findings.length > 0 ? (
          <p class="summary">No service is registered under this name.</p>
        ) : (
          <Empty title="This service has no instances.">
            {gap} New instances appear here automatically. <a href={pageUrl('services')}>All services</a>
          </Empty>
        )}
      </div>
      <FindingList findings={findings} hasNodeLinks />
    </>
  );
}

interface ServiceProps {
  readonly name: string;
  readonly data: readonly CheckServiceNode[];
  readonly reports: readonly ReceivedHostReport[];
}

const keyOf = ({ Node, Service }: CheckServiceNode): string => JSON.stringify([Node.Node, Service.ID]);

/** Lists what the table of instances has no room for, such as a crash or the whole output of a failing check. */
function Causes({ data, reports }: Omit<ServiceProps, 'name'>): JSX.Element {
  const nowMs = now.value;
  const findings = useMemo(
    () => findingsOf(data, reports, nowMs),
    [data, reports, Math.floor(nowMs / findingsRefreshMs)],
  );
  const shown = findings.filter(
    ({ code }) => !['instance_drained', 'instance_in_maintenance', 'port_unused'].includes(code),
  );
  return <FindingList findings={shown.slice(0, findingsMax)} hasNodeLinks />;
}

function Service({ name, data, reports }: ServiceProps): JSX.Element {
  const instances = useMemo(() => {
    const reportOf = new Map(reports.map((report) => [report.node, report]));
    return data
      .map((each): Instance => {
        const report = reportOf.get(each.Node.Node);
        return {
          ...each,
          report,
          health: healthOf(each.Checks, each.Service.ID),
          sinceMs: reportedChangeMs(each, report),
        };
      })
      .sort((a, b) => bySeverity(sortedStateOf(a.health), sortedStateOf(b.health)));
  }, [data, reports]);
  const failing = useMemo(() => failingContainersIn(reports, Date.now()), [reports]);
  const revisions = useMemo(() => describeRevisions(data), [data]);
  const tags = [...new Set(data.flatMap((each) => each.Service.Tags ?? []))].sort();
  return (
    <div class="split">
      <div class="list">
        <div class="title">
          <h1 class="service-name">{name}</h1>
          <Summary name={name} instances={instances} failing={failing} />
          <p class="facts">
            <span>{describeSources(data)}</span>
            {revisions !== '' && <span>{revisions}</span>}
          </p>
          <ExampleLink services={data.map((each) => each.Service)} />
        </div>
        <Causes data={data} reports={reports} />
        <InstanceTable instances={instances} />
      </div>
      <aside class="panel" aria-label={`Details of ${name}`}>
        <PermittedCallers services={data.map((each) => each.Service)} heading="h2" />
        <ConnectByName name={name} instances={data} />
        <section>
          <h2>Query this service</h2>
          <QueryExamples name={name} instances={data} />
          {new Set(data.map((each) => each.Service.Port)).size > 1 && (
            <p class="muted">The instances use different ports, which only SRV records include.</p>
          )}
        </section>
        <DnsRecords available={instances.filter(({ health }) => isDiscoverable(health.state))} />
        <section>
          <h3>Tags of all instances</h3>
          <TagList tags={tags.slice(0, tagsMax)} />
          {tags.length > tagsMax && <p class="muted">and {count(tags.length - tagsMax, 'more tag')}</p>}
        </section>
      </aside>
    </div>
  );
}

function describeSources(instances: readonly CheckServiceNode[]): string {
  const sources = [...new Set(instances.flatMap((each) => each.Service.Meta?.['external-source'] ?? []))];
  if (sources.includes('portolan')) return 'Registered from containers by Portolan';
  return `Registered ${sources.length > 0 ? `by ${formatList(sources)}` : 'through the API or a configuration file'}`;
}

/** @param props.failing A replica that has crashed is no instance any more, so the counts of instances omit it. */
function Summary(props: {
  readonly name: string;
  readonly instances: readonly Instance[];
  readonly failing: readonly FailingContainer[];
}): JSX.Element {
  const { name, instances, failing } = props;
  const ofContainers = <Clauses clauses={[failingClause(failing)]} />;
  const counts = countHealth(instances.map(({ health }) => health));
  const { all, critical, warning, stopping, passing, unchecked, unused } = counts;
  const healthy = passing + unchecked;
  const byChecks = availabilityOf(counts);
  const degraded = degradedByCalls(name, byChecks, useServicesWithFailedCalls());
  const availability = degraded ?? byChecks;
  if (unchecked === all && degraded === undefined)
    return (
      <p class="summary">
        {count(all, 'instance has', 'instances have')} no health check. {ofContainers}
      </p>
    );
  return (
    <p class="summary">
      <StatusIcon state={availability.state} /> <HealthLabel {...availability} />: {healthy.toLocaleString('en')} of{' '}
      {count(all, 'instance')} {healthy === 1 || all === 1 ? 'is' : 'are'} healthy.{' '}
      {degraded && <b class="warn">{failedCallsText}. </b>}
      <Clauses
        clauses={[
          { number: critical, one: 'is critical', many: 'are critical', tone: 'crit' },
          { number: warning, one: 'has a warning', many: 'have warnings', tone: 'warn' },
          { number: stopping - unused, one: 'is in maintenance', many: 'are in maintenance' },
          { number: unused, one: 'has an unused port', many: 'have an unused port' },
          { number: unchecked, one: 'has no check', many: 'have no check' },
        ]}
      />{' '}
      {ofContainers}
    </p>
  );
}

function DnsRecords({ available }: { readonly available: readonly Instance[] }): JSX.Element {
  const records = available
    .slice(0, udpRecordsMax)
    .map((each) => `${addressOf(each).padEnd(15)} port ${each.Service.Port}`);
  return (
    <section>
      <h3>Current DNS records (returned in random order)</h3>
      <pre>{records.join('\n') || '(no healthy instances)'}</pre>
      {available.some((each) => privatePortText(each.Service.Meta) !== undefined) && (
        <p class="muted">A private port does not accept connections to the address and port of its record.</p>
      )}
      {available.length > udpRecordsMax && (
        <p class="muted">
          and {available.length - udpRecordsMax} more. A UDP response contains up to {udpRecordsMax} records.
        </p>
      )}
    </section>
  );
}

const placementOf = ({ Node, Service }: Instance): string => `${revisionOf(Service)} on ${Node.Node}`.trimStart();

function InstanceTable({ instances }: { readonly instances: readonly Instance[] }): JSX.Element {
  return (
    <HeldTable
      kind="service-instances two-lines"
      label="Instances, sorted by health"
      head={namedCells('Instance', 'Health', 'Address', 'Image and tags')}
      namesOf={(each) => [instanceName(each.Service), placementOf(each)]}
      items={instances}
      keyOf={keyOf}
    >
      {(row, index) => <InstanceRow key={row.key} row={row} index={index} />}
    </HeldTable>
  );
}

function InstanceRow({ row, index }: { readonly row: HeldRow<Instance>; readonly index: number }): JSX.Element {
  const { Node: node, Service: service } = row.item;
  const health = row.isRemoved ? removedHealth : row.item.health;
  const { report } = row.item;
  const image = containerOfInstance(service, report)?.image ?? '';
  const since = row.isRemoved ? undefined : row.item.sinceMs;
  const hasFailed = since !== undefined && (health.state === 'critical' || health.state === 'warning');
  return (
    <NamedRow
      index={index}
      name={
        <a class="go" href={instanceUrl(service.Service, node.Node, service.ID)} title={service.ID}>
          {instanceName(service)}
        </a>
      }
      note={placementOf(row.item)}
      health={hasFailed ? { ...health, line: `${health.line} (since ${clock(since)})` } : health}
      detail={since === undefined ? '' : age(since)}
      third={<DirectAddress address={hostPort(addressOf(row.item), service.Port)} meta={service.Meta} />}
      last={
        <>
          <small title={image}>{shortImage(image)}</small>
          <TagSummary tags={service.Tags ?? []} />
        </>
      }
    />
  );
}
