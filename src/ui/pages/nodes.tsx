/**
 * The node list and the page for a remote node. That page shows only catalog data, because container details are
 * available only from the node's own agent.
 */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { HealthCheck, Member, NodeService, NodeSummary } from '../../model/index.ts';
import {
  bySeverity,
  count,
  summarizeOutput,
  hostPort,
  portText,
  formatList,
  stateOf,
  worstOf,
} from '../../views/index.ts';
import { CopyButton } from '../components/copy-button.tsx';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, Health, stateClasses } from '../components/status-icon.tsx';
import { useVirtualList } from '../components/virtual-list.ts';
import { stateOfSummary, useSummary } from '../data/catalog-summary.ts';
import { useFailingChecks } from '../data/failing-checks.ts';
import { useLive } from '../data/live-query.ts';
import { datacenter, pageUrl } from '../router.ts';
import { settings } from '../settings.ts';

/** The response of `/v1/internal/ui/node/NAME`. */
interface NodeInfo {
  readonly Node: string;
  readonly Address: string;
  readonly Meta: Readonly<Record<string, string>> | null;
  readonly Services: readonly NodeService[] | null;
  readonly Checks: readonly HealthCheck[] | null;
}

const needs = [{ resource: 'node' }, { resource: 'service' }] as const;
const rowPx = 57;

export function NodesPage(): JSX.Element {
  return (
    <Loaded live={useSummary()} what="view nodes" needs={needs}>
      {(data) => <Nodes nodes={data.Nodes} />}
    </Loaded>
  );
}

function Nodes({ nodes }: { readonly nodes: readonly NodeSummary[] }): JSX.Element {
  const members = useLive<readonly Member[]>('/v1/agent/members');
  const byName = useMemo(() => new Map((members.data ?? []).map((member) => [member.Name, member])), [members.data]);
  const sorted = useMemo(() => [...nodes].sort((a, b) => bySeverity(stateOfSummary(a), stateOfSummary(b))), [nodes]);
  const heights = useMemo(() => sorted.map(() => rowPx), [sorted]);
  const { first, last, above, below, ref } = useVirtualList(heights);
  const why = useFailingChecks('Node');
  const failing = sorted.filter((each) => each.Critical > 0);
  const warned = sorted.filter((each) => each.Critical === 0 && each.Warning > 0);
  const rest = nodes.length - failing.length - warned.length;
  return (
    <>
      <div class="title">
        <h1>Nodes in {datacenter.value}</h1>
        <p class="say">
          {failing.length > 0 && (
            <b class="crit">
              {formatList(failing.map(({ Node }) => Node))} {failing.length === 1 ? 'has' : 'have'} a critical
              check.{' '}
            </b>
          )}
          {warned.length > 0 && (
            <b class="warn">
              {formatList(warned.map(({ Node }) => Node))} {warned.length === 1 ? 'has' : 'have'} a warning.{' '}
            </b>
          )}
          {failing.length + warned.length === 0 ? (
            <b>
              {nodes.length === 1
                ? '1 node is healthy.'
                : `All ${nodes.length.toLocaleString('en')} nodes are healthy.`}
            </b>
          ) : (
            rest > 0 && `${count(rest, 'other node is', 'other nodes are')} healthy.`
          )}
        </p>
      </div>
      <SplitTable
        kind="nodes"
        label="Nodes, sorted by health"
        count={sorted.length + 1}
        head={[
          { place: 'land', children: 'Node' },
          { place: 'port' },
          { place: 'name', children: 'Services' },
          { place: 'addr', children: 'Agent' },
          { place: 'health last', children: 'Health' },
        ]}
      >
        <div ref={ref} class="rest" role="presentation" style={{ height: `${above}px` }} />
        {sorted.slice(first, last).map((node, index) => (
          <NodeRow
            key={node.Node}
            node={node}
            why={why.get(node.Node)?.line}
            member={byName.get(node.Node)}
            index={first + index + 2}
          />
        ))}
        <div class="rest" role="presentation" style={{ height: `${below}px` }} />
      </SplitTable>
    </>
  );
}

function NodeRow(props: {
  readonly node: NodeSummary;
  readonly why: string | undefined;
  readonly member: Member | undefined;
  readonly index: number;
}): JSX.Element {
  const { node, why = '', member, index } = props;
  const state = stateOfSummary(node);
  return (
    <Row
      index={index}
      cells={[
        {
          place: 'land',
          children: (
            <>
              <a class="go" href={pageUrl('nodes', node.Node)}>
                {node.Node}
              </a>
              <small>
                <span class="again">, </span>
                {node.Address}
              </small>
            </>
          ),
        },
        { place: 'port', children: node.Instances },
        {
          place: 'name',
          children: (
            <>
              <DividerIcon state={state} />
              {formatList(node.Services, node.ServiceCount) || 'no services'}
            </>
          ),
        },
        { place: 'addr', children: <AgentOf member={member} /> },
        {
          place: 'health last',
          children: <Health state={state} line={state === 'passing' ? '' : why} />,
        },
      ]}
    />
  );
}

/** Shows the agent's product and role, based on its gossip tags. */
function AgentOf({ member }: { readonly member: Member | undefined }): JSX.Element {
  if (member === undefined) return <span class="muted">no agent (external node)</span>;
  const { role, build = '' } = member.Tags;
  // A Portolan agent's build tag holds the compatible Consul version, followed by `:portolan`.
  const [version, product] = build.split(':');
  return (
    <>
      {product === 'portolan' ? 'Portolan' : `Consul ${version}`}
      <small>
        <span class="again">, </span>
        {role === 'consul' ? 'server' : 'client'}
      </small>
    </>
  );
}

export function NodePage({ name }: { readonly name: string }): JSX.Element {
  const dc = encodeURIComponent(datacenter.value);
  const node = useLive<NodeInfo>(`/v1/internal/ui/node/${encodeURIComponent(name)}?dc=${dc}`);
  return (
    <Loaded live={node} what={`view the node ${name}`} needs={needs}>
      {(data) => <OneNode node={data} />}
    </Loaded>
  );
}

function OneNode({ node }: { readonly node: NodeInfo }): JSX.Element {
  const checks = node.Checks ?? [];
  const services = (node.Services ?? []).map((service) => {
    const own = checks.filter(({ ServiceID }) => ServiceID === service.ID);
    return { service, own, state: worstOf(own.map(({ Status }) => stateOf(Status))) };
  });
  services.sort((a, b) => bySeverity(a.state, b.state));
  const ofNode = checks.filter(({ ServiceID }) => ServiceID === '');
  const [worst] = services;
  const failing = services.filter(({ state }) => state === worst?.state && state !== 'passing');
  const hasAgent = ofNode.some(({ CheckID }) => CheckID === 'serfHealth');
  const criticalNodeCheck = ofNode.find(({ Status }) => Status === 'critical');
  return (
    <div class="split">
      <div class="list">
        <div class="title">
          <h1>{node.Node}</h1>
          <p class="say">
            {criticalNodeCheck !== undefined ? (
              <b class="crit">
                {criticalNodeCheck.Name}: {summarizeOutput(criticalNodeCheck)}
              </b>
            ) : failing.length > 0 ? (
              <b class={stateClasses[worst!.state]}>
                {formatList(failing.map(({ service }) => service.Service))} {failing.length === 1 ? 'has' : 'have'}{' '}
                {worst!.state === 'critical' ? 'a critical check' : 'a warning'}.
              </b>
            ) : services.length === 0 ? (
              `This node ${hasAgent ? 'is healthy and has' : 'has'} no services.`
            ) : (
              `${services.length === 1 ? '1 service is passing' : `All ${services.length} services are passing`}.`
            )}
          </p>
          <p class="facts">
            <span>{node.Address}</span>
          </p>
        </div>
        <SplitTable
          kind="host"
          label={`Services on ${node.Node}`}
          head={[
            { place: 'land', children: 'Service ID' },
            { place: 'port', children: 'Port' },
            { place: 'name', children: 'Service' },
            { place: 'addr', children: 'Address' },
            { place: 'health last', children: 'Health' },
          ]}
        >
          {services.map(({ service, own, state }) => (
            <Row
              key={service.ID}
              cells={[
                { place: 'land', children: <small>{service.ID}</small> },
                { place: 'port', children: portText(service.Meta?.['portolan-port'] ?? String(service.Port)) },
                {
                  place: 'name',
                  children: (
                    <>
                      <DividerIcon state={state} />
                      <a class="go" href={pageUrl('services', service.Service)}>
                        {service.Service}
                      </a>
                      <small>{(service.Tags ?? []).join(', ')}</small>
                    </>
                  ),
                },
                {
                  place: 'addr',
                  children: <CopyButton text={hostPort(service.Address || node.Address, service.Port)} />,
                },
                {
                  place: 'health last',
                  children: (
                    <Health state={state} line={own[0] === undefined ? 'no health check' : summarizeOutput(own[0])} />
                  ),
                },
              ]}
            />
          ))}
        </SplitTable>
      </div>
      <aside class="panel" aria-label={`Details of ${node.Node}`}>
        {ofNode.map((check) => (
          <section key={check.CheckID}>
            <h3>{check.Name}</h3>
            <pre class={check.Status === 'critical' ? 'quote' : 'quote calm'}>
              {check.Output.trim() || check.Status}
            </pre>
          </section>
        ))}
        {hasAgent ? (
          <section>
            <h2>Containers on {node.Node}</h2>
            <p>Container details are available only from the agent on that node. To list its containers, run:</p>
            <ul class="lines">
              <li>
                <CopyButton text={`ssh ${node.Node} portolan ps`} />
              </li>
            </ul>
          </section>
        ) : (
          <p>This is an external node. It runs no agent and was registered through the catalog API.</p>
        )}
        {Object.keys(node.Meta ?? {}).length > 0 && (
          <section>
            <h3>Metadata</h3>
            <pre>
              {Object.entries(node.Meta ?? {})
                .map(([key, value]) => `${key} = ${value}`)
                .join('\n')}
            </pre>
          </section>
        )}
        <p class="muted">
          {count(services.length, 'service')}, queried through datacenter {settings.datacenter}
        </p>
      </aside>
    </div>
  );
}
