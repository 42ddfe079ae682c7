/**
 * The page for all services of a datacenter, with a summary, a chart and a list that scales to 10,000 services. In a
 * cluster, it is the start page and also shows the nodes.
 */
import type { JSX } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { SummaryView } from '../../../http/index.ts';
import type { NodeService } from '../../../base/model/index.ts';
import {
  availabilityNames,
  count,
  type FailingContainer,
  failingContainersIn,
  formatList,
  type OverviewRow,
  overviewRows,
  type ServiceRow,
  serviceRows,
  type State,
  groupBy,
} from '../../../views/index.ts';
import { Empty } from '../../components/data-states.tsx';
import { announceThrottled } from '../../components/live-region.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { useFailingChecks, useSummaryWithChecks } from '../../data/catalog-summary.ts';
import { useServicesWithFailedCalls } from '../../data/failed-calls.ts';
import { useHostReports } from '../../data/host-reports.ts';
import { usePolled } from '../../data/live-query.ts';
import { useNodeList } from '../../data/members.ts';
import { datacenter, inDatacenter, pageUrl } from '../../router.ts';
import { Clauses, failingClause } from '../catalog/count-summary.tsx';
import { FilterBar, filterText, type StateFilters, termsOf, useInSelectedState } from '../catalog/filter-bar.tsx';
import { NodesPanel } from '../nodes/nodes-panel.tsx';
import { tellsMoreThanList } from './chart-usefulness.ts';
import { ClusterChart } from './cluster-chart.tsx';
import { ServiceTable } from './service-table.tsx';

/** The maximum number of nodes that the line about failing containers names. */
const failingNodesMax = 3;

const hasState = (row: ServiceRow, state: string): boolean => row.state === state && !row.isStarting && !row.isUnused;

const states: StateFilters<OverviewRow> = Object.fromEntries(
  Object.entries(availabilityNames).map(([state, name]) => [name, (row: OverviewRow) => hasState(row, state)]),
);

export function ServicesPage(): JSX.Element {
  const title = `Services in ${datacenter.value}`;
  return (
    <Loaded
      live={useSummaryWithChecks()}
      title={title}
      what="view services"
      needs={[{ resource: 'service' }, { resource: 'node' }]}
      isEmpty={({ Services }) => Services.length === 0}
    >
      {(data) => <ServicesAndNodes title={title} data={data} />}
    </Loaded>
  );
}

function ServicesAndNodes({ title, data }: { readonly title: string; readonly data: SummaryView }): JSX.Element {
  const nodes = useNodeList(data.Nodes);
  const isCluster = nodes.rows.length > 1;
  return (
    <div class={isCluster ? 'split overview' : 'list'}>
      <div class="list">
        <Services title={title} data={data} />
      </div>
      {isCluster && <NodesPanel {...nodes} />}
    </div>
  );
}

function Services({ title, data }: { readonly title: string; readonly data: SummaryView }): JSX.Element {
  const failing = useFailingChecks();
  const { reports, gap } = useHostReports(['problems', ''], data);
  const withFailedCalls = useServicesWithFailedCalls();
  const services = useMemo(
    () => overviewRows(serviceRows(data.Services, failing, reports, withFailedCalls), reports),
    [data, failing, reports, withFailedCalls],
  );
  const failingContainers = useMemo(() => failingContainersIn(reports, Date.now()), [reports]);
  const filter = filterText();
  const onNode = useServicesOf(/(?:^|\s)node:(\S+)/i.exec(filter)?.[1]);
  const found = useMemo(() => filtered(services, filter, onNode), [services, filter, onNode]);
  const rows = useInSelectedState(found, states);
  const withDeployed = new Set(reports.filter(({ deployed }) => deployed !== undefined).map(({ node }) => node));
  const nodes = data.Nodes.filter(({ Node, Instances }) => Instances > 0 || withDeployed.has(Node)).length;
  const instances = services.reduce((sum, each) => sum + each.instances, 0);
  const applications = new Set(services.flatMap(({ deployed }) => deployed?.project ?? [])).size;
  const hasChart = applications === 0 && tellsMoreThanList(services);
  if (services.length === 0) {
    return (
      <div class="title">
        <h1>{title}</h1>
        {failingContainers.length > 0 && <Summary services={services} failing={failingContainers} />}
        <FailingContainers failing={failingContainers} />
        <Empty title="There are no services.">A container that publishes a port appears here automatically.</Empty>
      </div>
    );
  }
  return (
    <>
      <div class="title">
        <h1>{title}</h1>
        <Summary services={services} failing={failingContainers} />
        <FailingContainers failing={failingContainers} />
        <p class="facts">
          <span>
            {applications > 0 && `${count(applications, 'application')}, `}
            {count(instances, 'instance')} on {count(nodes, 'node')}
            {hasChart && '. The chart shows the number of instances of each service, from A to Z.'}
          </span>
          {gap !== '' && <span>{gap}</span>}
        </p>
      </div>
      {hasChart && <ClusterChart services={services} />}
      <FilterBar
        label="Filter services"
        placeholder="Filter by name, tag:v2 or node:host-2"
        items={found}
        states={states}
      />
      <ServiceTable shown={rows} all={services} />
    </>
  );
}

/** Links to the nodes of the failing containers, because a worker or an unpublished database has no row in the list. */
function FailingContainers({ failing }: { readonly failing: readonly FailingContainer[] }): JSX.Element | null {
  if (failing.length === 0) return null;
  const byNode = [...groupBy(failing, ({ node }) => node)];
  return (
    <p class="facts">
      {byNode.slice(0, failingNodesMax).map(([node, own]) => (
        <span key={node}>
          Failing on <a href={`${pageUrl('nodes', node)}?state=problems`}>{node}</a>:{' '}
          {formatList(own.map(({ name }) => name))}
        </span>
      ))}
      {byNode.length > failingNodesMax && (
        <a href={pageUrl('nodes')}>{count(byNode.length - failingNodesMax, 'more node')}</a>
      )}
    </p>
  );
}

function Summary(props: {
  readonly services: readonly ServiceRow[];
  readonly failing: readonly FailingContainer[];
}): JSX.Element {
  const { services, failing } = props;
  const of = (wanted: State): number => services.filter((row) => hasState(row, wanted)).length;
  const starting = services.filter(({ isStarting }) => isStarting).length;
  const unused = services.filter(({ isUnused }) => isUnused).length;
  const stopped = services.filter(({ isStopped }) => isStopped).length;
  const [unavailable, degraded, available] = [of('critical'), of('warning') - stopped, of('passing')];
  useEffect(
    () => announceThrottled(`${unavailable} unavailable, ${degraded} degraded, ${available} available`),
    [unavailable, degraded, available],
  );
  return (
    <p class="summary">
      {available === services.length && available > 1 && failing.length === 0 ? (
        <b>All {available.toLocaleString('en')} services are available.</b>
      ) : (
        <Clauses
          clauses={[
            failingClause(failing),
            { number: unavailable, one: 'service is unavailable', many: 'services are unavailable', tone: 'crit' },
            { number: degraded, one: 'service is degraded', many: 'services are degraded', tone: 'warn' },
            { number: stopped, one: 'service is stopped', many: 'services are stopped', tone: 'warn' },
            { number: starting, one: 'service is starting', many: 'services are starting' },
            { number: of('stopping'), one: 'service is in maintenance', many: 'services are in maintenance' },
            { number: available, one: 'service is available', many: 'services are available' },
            { number: of('unchecked'), one: 'service has no check', many: 'services have no check' },
            { number: unused, one: 'service has an unused port', many: 'services have an unused port' },
          ]}
        />
      )}
    </p>
  );
}

/** Returns the names of a node's services, or an empty set until they are loaded. */
function useServicesOf(node: string | undefined): ReadonlySet<string> {
  const path = inDatacenter(`/v1/catalog/node/${encodeURIComponent(node ?? '')}`);
  const { data } = usePolled<{ readonly Services: Readonly<Record<string, NodeService>> } | null>(node && path);
  return useMemo(() => new Set(Object.values(data?.Services ?? {}).map(({ Service }) => Service)), [data]);
}

/** Filters by substrings of names and images, and by `tag:` and `node:` terms. All terms must match. */
function filtered(
  services: readonly OverviewRow[],
  filter: string,
  onNode: ReadonlySet<string>,
): readonly OverviewRow[] {
  const terms = termsOf(filter);
  return services.filter(({ name, tags, images, deployed }) =>
    terms.every((term) => {
      if (term.startsWith('tag:')) return tags.some((tag) => tag.toLowerCase().startsWith(term.slice('tag:'.length)));
      if (term.startsWith('node:'))
        return (
          onNode.has(name) || deployed?.replicas.some(({ report }) => `node:${report.node.toLowerCase()}` === term)
        );
      const texts = deployed ? [deployed.name, ...deployed.catalogNames] : [name];
      return [...texts, ...images].some((text) => text.toLowerCase().includes(term));
    }),
  );
}
