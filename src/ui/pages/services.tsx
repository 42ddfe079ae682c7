/** The page for all services of a datacenter, with a summary, a chart and a list that scales to 10,000 services. */
import type { JSX } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { SummaryView } from '../../http/index.ts';
import type { NodeService } from '../../model/index.ts';
import { bySeverity, count, type State } from '../../views/index.ts';
import { announceThrottled } from '../components/live-region.tsx';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, Health, StatusText } from '../components/status-icon.tsx';
import { useVirtualList } from '../components/virtual-list.ts';
import { stateOfSummary, useSummary } from '../data/catalog-summary.ts';
import { useFailingChecks } from '../data/failing-checks.ts';
import { useLive } from '../data/live-query.ts';
import type { ServiceRow } from '../data/service-row.ts';
import { datacenter, navigate, query, pageUrl } from '../router.ts';
import { ClusterChart } from './cluster-chart.tsx';

/** The minimum number of services for the chart. With fewer, it adds nothing to the list. */
const chartServicesMin = 25;
const rowPx = 37;
const failingRowPx = 57;

export function ServicesPage(): JSX.Element {
  return (
    <Loaded live={useSummary()} what="view services" needs={[{ resource: 'service' }, { resource: 'node' }]}>
      {(data) => <Services data={data} />}
    </Loaded>
  );
}

function Services({ data }: { readonly data: SummaryView }): JSX.Element {
  const services = useMemo(
    () =>
      data.Services.map((each): ServiceRow => ({
        name: each.Name,
        tags: each.Tags,
        nodes: each.Nodes,
        instances: each.Instances,
        state: stateOfSummary(each),
      })),
    [data],
  );
  const filter = query.value.get('filter') ?? '';
  const state = query.value.get('state') ?? '';
  const onNode = useServicesOf(/(?:^|\s)node:(\S+)/i.exec(filter)?.[1]);
  const found = useMemo(() => filtered(services, filter, onNode), [services, filter, onNode]);
  const rows = useMemo(
    () => found.filter((each) => state === '' || each.state === state).sort((a, b) => bySeverity(a.state, b.state)),
    [found, state],
  );
  const of = (wanted: State): number => services.filter((each) => each.state === wanted).length;
  const [critical, warning, passing] = [of('critical'), of('warning'), of('passing')];
  const nodes = data.Nodes.filter(({ Instances }) => Instances > 0).length;
  const instances = services.reduce((sum, each) => sum + each.instances, 0);
  useEffect(
    () => announceThrottled(`${critical} critical, ${warning} warning, ${passing} passing`),
    [critical, warning, passing],
  );
  return (
    <>
      <div class="title">
        <h1>Services in {datacenter.value}</h1>
        <p class="say">
          {critical > 0 && (
            <b class="crit">
              {count(critical, 'service')} {critical === 1 ? 'is' : 'are'} critical
            </b>
          )}
          {critical > 0 && warning > 0 && '. '}
          {warning > 0 && <b class="warn">{count(warning, 'service has a warning', 'services have warnings')}</b>}
          {critical + warning > 0 && '. '}
          {critical + warning === 0 ? (
            <b>
              {passing === 1 ? '1 service is passing.' : `All ${passing.toLocaleString('en')} services are passing.`}
            </b>
          ) : (
            `${count(passing, 'service is passing', 'services are passing')}.`
          )}
        </p>
        <p class="facts">
          <span>
            {count(instances, 'instance')} on {count(nodes, 'node')}
            {services.length >= chartServicesMin &&
              '. The chart shows the number of instances of each service, from A to Z.'}
          </span>
        </p>
      </div>
      {services.length >= chartServicesMin && <ClusterChart services={services} />}
      <form class="filter" role="search" onSubmit={(event) => event.preventDefault()}>
        <input
          id="filter"
          aria-label="Filter services"
          placeholder="Filter by name, tag:v2 or node:host-2"
          value={filter}
          onInput={(event) => setQuery('filter', event.currentTarget.value)}
        />
        <span id="states">
          {(['', 'critical', 'warning', 'passing'] as const).map((each) => (
            <a
              key={each}
              href={`${pageUrl('services')}?${withState(each)}`}
              aria-current={each === state ? 'true' : undefined}
            >
              {each || 'all'}{' '}
              {(each === '' ? found.length : found.filter((one) => one.state === each).length).toLocaleString('en')}
            </a>
          ))}
        </span>
      </form>
      <ServiceRows rows={rows} />
    </>
  );
}

function ServiceRows({ rows }: { readonly rows: readonly ServiceRow[] }): JSX.Element {
  const heights = useMemo(() => rows.map(({ state }) => (state === 'passing' ? rowPx : failingRowPx)), [rows]);
  const { first, last, above, below, ref } = useVirtualList(heights);
  const failures = useFailingChecks('ServiceName');
  return (
    <SplitTable
      kind="services"
      label="Services, sorted by health"
      count={rows.length + 1}
      head={[
        { place: 'land', children: 'Instances' },
        { place: 'port' },
        { place: 'name', children: 'Service' },
        { place: 'health', children: 'Health' },
        { place: 'tags last', children: 'Tags' },
      ]}
    >
      <div ref={ref} class="rest" role="presentation" style={{ height: `${above}px` }} />
      {rows.slice(first, last).map((each, index) => (
        <Row
          key={each.name}
          index={first + index + 2}
          cells={[
            {
              place: 'land',
              children: `${each.instances.toLocaleString('en')} on ${count(each.nodes, 'node')}`,
            },
            { place: 'port' },
            {
              place: 'name',
              children: (
                <>
                  <DividerIcon state={each.state} />
                  <a class="go" href={pageUrl('services', each.name)}>
                    {each.name}
                  </a>
                </>
              ),
            },
            {
              place: 'health',
              children:
                each.state === 'passing' ? (
                  <span class="is">
                    <StatusText state="passing" />
                  </span>
                ) : (
                  <Health
                    state={each.state}
                    since={failures.get(each.name)?.instanceCount ?? ''}
                    line={failures.get(each.name)?.line ?? ' '}
                  />
                ),
            },
            { place: 'tags last', children: <span class="muted">{each.tags.join(', ')}</span> },
          ]}
        />
      ))}
      <div class="rest" role="presentation" style={{ height: `${below}px` }} />
      {rows.length === 0 && (
        <Row
          cells={[
            { place: 'land' },
            { place: 'port' },
            {
              place: 'name wide',
              children: (
                <>
                  No services match the filter. <a href={pageUrl('services')}>Show all</a>
                </>
              ),
            },
          ]}
        />
      )}
    </SplitTable>
  );
}

function setQuery(name: string, value: string): void {
  const next = new URLSearchParams(query.value);
  if (value === '') next.delete(name);
  else next.set(name, value);
  const text = next.toString();
  navigate(`${pageUrl('services')}${text === '' ? '' : `?${text}`}`, { replace: true });
}

function withState(state: string): string {
  const next = new URLSearchParams(query.value);
  if (state === '') next.delete('state');
  else next.set('state', state);
  return next.toString();
}

/** Returns the names of a node's services, or an empty set until they are loaded. */
function useServicesOf(node: string | undefined): ReadonlySet<string> {
  const path = `/v1/catalog/node/${encodeURIComponent(node ?? '')}?dc=${encodeURIComponent(datacenter.value)}`;
  const { data } = useLive<{ readonly Services: Readonly<Record<string, NodeService>> } | null>(node && path);
  return useMemo(() => new Set(Object.values(data?.Services ?? {}).map(({ Service }) => Service)), [data]);
}

/** Filters by name substrings and by `tag:` and `node:` terms. All terms must match. */
function filtered(services: readonly ServiceRow[], filter: string, onNode: ReadonlySet<string>): ServiceRow[] {
  const terms = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return services.filter(({ name, tags }) =>
    terms.every((term) => {
      if (term.startsWith('tag:')) return tags.some((tag) => tag.toLowerCase().startsWith(term.slice('tag:'.length)));
      if (term.startsWith('node:')) return onNode.has(name);
      return name.toLowerCase().includes(term);
    }),
  );
}
