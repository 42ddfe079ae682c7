/** The page for the agent's own host, with its containers, their services and the reasons for each registration. */
import type { JSX } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { AgentSelf, RegistratorView, TimelineView } from '../../http/index.ts';
import type { HealthCheck, NodeService } from '../../model/index.ts';
import {
  bySeverity,
  capitalize,
  count,
  countStates,
  summarizeOutput,
  type HostRow,
  hostPort,
  hostView,
  type HostView,
  summarizeHost,
  formatList,
} from '../../views/index.ts';
import { CopyButton } from '../components/copy-button.tsx';
import { announceThrottled } from '../components/live-region.tsx';
import { age } from '../components/live-time.ts';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, Health, StatusIcon } from '../components/status-icon.tsx';
import { useVirtualList } from '../components/virtual-list.ts';
import { useLive } from '../data/live-query.ts';
import { navigate, pageUrl } from '../router.ts';
import { ContainerDetails, MissingContainer } from './container-details.tsx';
import { EmptyHost } from './empty-host.tsx';

const head = [
  { place: 'land', children: 'Container' },
  { place: 'port', children: 'Port' },
  { place: 'name', children: 'Service' },
  { place: 'addr', children: 'Address' },
  { place: 'health', children: 'Health' },
];

const rowPx = 57;

export function HostPage(props: { readonly node: string; readonly selected: string }): JSX.Element {
  const registrator = useLive<RegistratorView>('/v1/agent/registrator');
  const timeline = useLive<TimelineView>('/v1/agent/timeline');
  const checks = useLive<Readonly<Record<string, HealthCheck>>>('/v1/agent/checks');
  const services = useLive<Readonly<Record<string, NodeService>>>('/v1/agent/services');
  const self = useLive<AgentSelf>('/v1/agent/self');
  // The checks and services endpoints do not support blocking queries, so both are refreshed whenever the timeline
  // changes.
  useEffect(() => {
    checks.refresh();
    services.refresh();
  }, [timeline.data]);
  return (
    <Loaded live={registrator} what="view this host's containers" needs={[{ resource: 'agent' }]}>
      {(view) => {
        const lines = hostView({
          containers: view.engines.flatMap(({ containers }) => containers),
          services: Object.values(services.data ?? {}),
          checks: Object.values(checks.data ?? {}),
          events: timeline.data?.events ?? [],
          nodeAddress: self.data?.Member.Addr ?? '',
        });
        const name = self.data?.Config.NodeName ?? props.node;
        return <HostTable {...props} name={name} view={view} lines={lines} events={timeline.data?.events ?? []} />;
      }}
    </Loaded>
  );
}

function HostTable(props: {
  readonly node: string;
  readonly name: string;
  readonly selected: string;
  readonly view: RegistratorView;
  readonly lines: HostView;
  readonly events: TimelineView['events'];
}): JSX.Element {
  const { name, selected, view, lines: shown } = props;
  const { rows: lines, excluded, ended } = shown;
  const at = selected === '' ? 0 : selectedRowIndex(lines, selected);
  const line = lines[at];
  const heights = useMemo(() => lines.map(() => rowPx), [lines]);
  const { first, last, above, below, ref } = useVirtualList(heights);
  const sentence = summarizeHost(shown, view.engines.length > 0);
  useEffect(() => announceThrottled(sentence), [sentence]);
  const address = view.hostAddress.ipv4 ?? view.hostAddress.ipv6;
  const title = (
    <div class="title">
      <h1>{name}</h1>
      <p class="say">
        <Sentence view={shown} text={sentence} />
      </p>
      <p class="facts">
        {address !== undefined && (
          <span>
            Host address: {address} ({view.hostAddress.source})
            {view.hostAddress.reach === 'this-host' && ', reachable only from this host and its containers'}
          </span>
        )}
        {view.engines.map(({ status, error }) => (
          <span key={status.engine.name}>
            {status.engine.state === 'up' && error === undefined
              ? `Connected to Docker at ${status.engine.name}`
              : `Not connected to Docker: ${error ?? status.engine.lastError ?? 'connecting'}`}
          </span>
        ))}
        {view.engines.length === 0 && (
          <span>
            Container registration is disabled. Enable it with <code>-registrator</code>.
          </span>
        )}
      </p>
    </div>
  );
  if (lines.length === 0) return <EmptyHost title={title} address={address ?? 'ADDRESS'} />;
  return (
    <div class={selected === '' ? 'split' : 'split detail'}>
      <div class="list">
        {title}
        <SplitTable
          kind="host"
          label="Containers and their services, sorted by health and then by start time"
          head={head}
        >
          <div ref={ref} class="rest" role="presentation" style={{ height: `${above}px` }} />
          {lines.slice(first, last).map((each, index) => (
            <HostTableRow key={each.key} line={each} node={name} on={first + index === at} />
          ))}
          <div class="rest" role="presentation" style={{ height: `${below}px` }} />
          {(excluded.length > 0 || ended > 0) && (
            <Row
              cells={[
                { place: 'land' },
                { place: 'port' },
                {
                  place: 'name wide last',
                  children: (
                    <div class="muted">
                      {excluded.length > 0 && (
                        <details>
                          <summary>Ignored containers: {formatList(excluded.map((each) => each.name))}</summary>
                          <ul>
                            {excluded.map((each) => (
                              <li key={each.name}>
                                {each.name}: {each.reason}
                              </li>
                            ))}
                          </ul>
                        </details>
                      )}
                      {ended > 0 && `${count(ended, 'container')} not running`}
                    </div>
                  ),
                },
              ]}
            />
          )}
        </SplitTable>
      </div>
      <aside class="panel follows" aria-label="Details">
        {line === undefined ? (
          <MissingContainer
            name={selected}
            node={name}
            reason={excluded.find((each) => each.name === selected)?.reason}
          />
        ) : (
          <ContainerDetails line={line} node={name} events={props.events} />
        )}
      </aside>
    </div>
  );
}

/**
 * Returns the index of the selected row, which stands for one port of a container. If that port is gone, it returns the
 * container's first row. If the container is gone, it returns -1.
 */
function selectedRowIndex(lines: readonly HostRow[], selected: string): number {
  const at = lines.findIndex(({ key }) => key === selected);
  return at >= 0 ? at : lines.findIndex(({ container }) => container?.name === selected.split('/')[0]);
}

function HostTableRow({
  line,
  node,
  on,
}: {
  readonly line: HostRow;
  readonly node: string;
  readonly on: boolean;
}): JSX.Element {
  const { container, isFirst, port, service, own: agentService, skipped, state, since, checks } = line;
  const target = pageUrl('nodes', node, 'containers', ...line.key.split('/'));
  // Moving the focus with j and k updates the panel without adding a history entry.
  const follow = (): void => navigate(target, { replace: true });
  const containerCell = {
    place: 'land',
    children:
      container === undefined ? (
        <small>no container</small>
      ) : (
        <>
          <b class={isFirst ? '' : 'again'}>{container.name}</b>
          {isFirst && (
            <small>
              <span class="again">, </span>
              {container.image}
              {container.startedAt !== '' && <span class="up">, up {age(Date.parse(container.startedAt))}</span>}
            </small>
          )}
        </>
      ),
  };
  if (skipped !== undefined) {
    return (
      <Row
        on={on}
        cells={[
          containerCell,
          // The `only` class keeps the port visible in narrow layouts, because an unregistered port has no address to
          // show instead.
          {
            place: 'port only',
            children: port !== '' && (
              <>
                <span class="again">port </span>
                {port}
              </>
            ),
          },
          {
            place: 'name wide last',
            children: (
              <>
                <StatusIcon state="none" />{' '}
                <a class="go" href={target} onFocus={follow}>
                  Not registered
                </a>
                <small class="full">{capitalize(skipped.reason)}</small>
              </>
            ),
          },
        ]}
      />
    );
  }
  const name = service?.name ?? agentService!.Service;
  const tags = service?.tags ?? agentService!.Tags ?? [];
  const address = service?.address ?? agentService!.Address;
  const at = service?.port ?? agentService!.Port;
  const worst = [...checks].sort((a, b) => bySeverity(stateWord(a), stateWord(b)))[0];
  return (
    <Row
      on={on}
      cells={[
        containerCell,
        { place: 'port', children: port },
        {
          place: 'name',
          children: (
            <>
              <DividerIcon state={state} />
              <a class="go" href={target} onFocus={follow}>
                {name}
              </a>
              <small>{tags.join(', ')}</small>
            </>
          ),
        },
        {
          place: 'addr',
          children: address !== '' && <CopyButton text={hostPort(address, at)} />,
        },
        {
          place: 'health',
          children: (
            <Health
              state={state}
              since={since === undefined || state === 'unchecked' ? '' : age(since)}
              line={worst === undefined ? 'always discoverable' : summarizeOutput(worst)}
            />
          ),
        },
      ]}
    />
  );
}

const stateWord = ({ Status }: HealthCheck) => (Status === 'critical' || Status === 'warning' ? Status : 'passing');

/** Renders the summary sentence with its leading clause in the colour of the worst state. */
function Sentence({ view, text }: { readonly view: HostView; readonly text: string }): JSX.Element {
  const { critical, warning } = countStates(view);
  const words = critical + warning > 0 ? text.split(/[,.]\s|\.$| and /)[0] : undefined;
  if (words === undefined) return <b>{text}</b>;
  return (
    <>
      <b class={critical > 0 ? 'crit' : 'warn'}>{words}</b>
      {text.slice(words.length)}
    </>
  );
}
