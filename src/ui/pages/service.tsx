/** The page for one service, with the health of its instances and example queries. */
import type { JSX } from 'preact';
import type { HealthCheck, Node, NodeService } from '../../model/index.ts';
import {
  bySeverity,
  count,
  summarizeOutput,
  hostPort,
  portText,
  formatList,
  type State,
  stateOf,
  worstOf,
} from '../../views/index.ts';
import { CopyButton } from '../components/copy-button.tsx';
import { age } from '../components/live-time.ts';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, Health } from '../components/status-icon.tsx';
import { useLive } from '../data/live-query.ts';
import { StateChangeTracker } from '../data/state-since.ts';
import { datacenter, pageUrl } from '../router.ts';
import { settings } from '../settings.ts';
import { QueryExamples } from './query-examples.tsx';

interface Instance {
  readonly Node: Node;
  readonly Service: NodeService;
  readonly Checks: readonly HealthCheck[];
}

/** The number of records in a DNS response over UDP. */
const udpRecordsMax = 3;
/** The maximum number of instances listed. Failing instances are sorted first. */
const shownMax = 200;

const stateChanges = new StateChangeTracker();

const stateOfInstance = ({ Checks }: Pick<Instance, 'Checks'>): State =>
  worstOf(Checks.map(({ Status }) => stateOf(Status)));
const addressOf = ({ Node, Service }: Instance): string => Service.Address || Node.Address;

export function ServicePage({ name, selected }: { readonly name: string; readonly selected: string }): JSX.Element {
  const dc = encodeURIComponent(datacenter.value);
  const instances = useLive<readonly Instance[]>(`/v1/health/service/${encodeURIComponent(name)}?dc=${dc}`);
  return (
    <Loaded
      live={instances}
      what={`view the service ${name}`}
      needs={[{ resource: 'service', name }, { resource: 'node' }]}
    >
      {(data) =>
        data.length === 0 ? <NoInstances name={name} /> : <Instances name={name} selected={selected} instances={data} />
      }
    </Loaded>
  );
}

function NoInstances({ name }: { readonly name: string }): JSX.Element {
  return (
    <div class="title">
      <h1 class="sea-name">{name}</h1>
      <p class="say">
        <b>This service has no instances.</b> New instances appear here automatically.
      </p>
      <p>
        <a href={pageUrl('services')}>All services</a>
      </p>
    </div>
  );
}

function Instances(props: {
  readonly name: string;
  readonly selected: string;
  readonly instances: readonly Instance[];
}): JSX.Element {
  const { name, selected, instances } = props;
  const sorted = [...instances].sort((a, b) => bySeverity(stateOfInstance(a), stateOfInstance(b)));
  const available = sorted.filter((each) => stateOfInstance(each) !== 'critical');
  const tags = [...new Set(instances.flatMap(({ Service }) => Service.Tags ?? []))].sort();
  const sources = [...new Set(instances.map(({ Service }) => Service.Meta?.['external-source'] ?? ''))];
  const ports = new Set(instances.map(({ Service }) => Service.Port));
  const [port] = ports;
  return (
    <div class="split">
      <div class="list">
        <div class="title">
          <h1 class="sea-name">{name}</h1>
          <p class="say">
            <Sentence instances={sorted} />
          </p>
          <p class="facts">
            <span>Tags: {tags.join(', ') || 'none'}</span>
            <span>
              {sources.includes('portolan')
                ? 'Registered from containers by Portolan'
                : `Registered ${sources.some(Boolean) ? `by ${formatList(sources.filter(Boolean))}` : 'through the API or a configuration file'}`}
            </span>
          </p>
        </div>
        <SplitTable
          kind="host"
          label="Instances, sorted by health"
          head={[
            { place: 'land', children: 'Node' },
            { place: 'port', children: 'Port' },
            { place: 'name', children: 'Address' },
            { place: 'addr', children: 'Tags' },
            { place: 'health', children: 'Health' },
          ]}
        >
          {sorted.slice(0, shownMax).map((each) => (
            <InstanceRow key={`${each.Node.Node}/${each.Service.ID}`} instance={each} selected={selected} />
          ))}
          {sorted.length > shownMax && (
            <Row
              cells={[
                { place: 'land' },
                { place: 'port' },
                {
                  place: 'name wide last',
                  children: <span class="muted">and {count(sorted.length - shownMax, 'more instance')}</span>,
                },
              ]}
            />
          )}
        </SplitTable>
      </div>
      <aside class="panel" aria-label={`Details of ${name}`}>
        <section>
          <h2>Query this service</h2>
          <QueryExamples
            name={name}
            more={ports.size === 1 && port !== 0 ? [`http://${name}.service.${settings.domain}:${port}/`] : []}
          />
          {ports.size > 1 && (
            <p class="muted">The instances use different ports, so DNS clients must query SRV records.</p>
          )}
        </section>
        <section>
          <h3>Current DNS records (returned in random order)</h3>
          <pre>
            {available
              .slice(0, udpRecordsMax)
              .map((each) => `${addressOf(each).padEnd(15)} port ${each.Service.Port}`)
              .join('\n') || '(no healthy instances)'}
          </pre>
          {available.length > udpRecordsMax && (
            <p class="muted">
              and {available.length - udpRecordsMax} more. A UDP response contains up to {udpRecordsMax} records.
            </p>
          )}
        </section>
        {sorted
          .filter((each) => stateOfInstance(each) !== 'passing')
          .slice(0, 5)
          .flatMap(({ Node, Checks }) =>
            Checks.filter(({ Status }) => Status !== 'passing').map((check) => (
              <section key={`${Node.Node}/${check.CheckID}`}>
                <h3>
                  Output of {check.Name} on {Node.Node}
                </h3>
                <pre class={check.Status === 'critical' ? 'quote' : 'quote calm'}>
                  {check.Output.trim() || '(no output)'}
                </pre>
              </section>
            )),
          )}
      </aside>
    </div>
  );
}

function InstanceRow({ instance, selected }: { readonly instance: Instance; readonly selected: string }): JSX.Element {
  const { Node, Service, Checks } = instance;
  const status = stateOfInstance(instance);
  const since = stateChanges.record(`${datacenter.value}/${Node.Node}/${Service.ID}`, status, Date.now());
  // An instance with only node-level checks is shown as unchecked, because those checks do not test the service.
  const state = status === 'passing' && Checks.every(({ ServiceID }) => !ServiceID) ? 'unchecked' : status;
  const worst = [...Checks].sort((a, b) => bySeverity(stateOf(a.Status), stateOf(b.Status)))[0];
  const containerPort = Service.Meta?.['portolan-port'];
  const isFromContainer = containerPort !== undefined;
  return (
    <Row
      on={selected === `${Node.Node}/${Service.ID}`}
      cells={[
        {
          place: 'land',
          children: (
            <>
              <b>
                <a class="plainlink" href={pageUrl('nodes', Node.Node)}>
                  {Node.Node}
                </a>
              </b>
              <small>
                <span class="again">, </span>
                {isFromContainer ? `container ${Service.ID.split(':')[1] ?? ''}` : Service.ID}
              </small>
            </>
          ),
        },
        { place: 'port', children: portText(containerPort ?? String(Service.Port)) },
        {
          place: 'name',
          children: (
            <>
              <DividerIcon state={state} />
              <CopyButton text={hostPort(addressOf(instance), Service.Port)} />
            </>
          ),
        },
        { place: 'addr', children: <span class="muted">{(Service.Tags ?? []).join(', ')}</span> },
        {
          place: 'health',
          children: (
            <Health
              state={state}
              since={since === undefined ? '' : age(since)}
              line={worst === undefined || status === 'passing' ? '' : summarizeOutput(worst)}
            />
          ),
        },
      ]}
    />
  );
}

function Sentence({ instances }: { readonly instances: readonly Instance[] }): JSX.Element {
  const critical = instances.filter((each) => stateOfInstance(each) === 'critical');
  const warning = instances.filter((each) => stateOfInstance(each) === 'warning').length;
  const all = instances.length;
  if (critical.length > 0) {
    const nodes = formatList([...new Set(critical.map(({ Node }) => Node.Node))]);
    return (
      <>
        <b>
          {critical.length === all
            ? 'No instances are available.'
            : `${all - critical.length} of ${count(all, 'instance')} ${all - critical.length === 1 ? 'is' : 'are'} available.`}
        </b>{' '}
        <b class="crit">
          {critical.length} on {nodes} {critical.length === 1 ? 'is' : 'are'} critical
        </b>{' '}
        and excluded from DNS responses.
      </>
    );
  }
  const summary = all === 1 ? '1 instance is available' : `All ${all} instances are available`;
  if (warning === 0) return <>{summary}.</>;
  return (
    <>
      {summary}. <b class="warn">{count(warning, 'instance has a warning', 'instances have warnings')}</b>.
    </>
  );
}
