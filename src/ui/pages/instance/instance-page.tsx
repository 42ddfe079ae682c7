/** The page for one service instance on any node, with its checks, tags, metadata and maintenance controls. */
import type { JSX } from 'preact';
import type { AgentSelf, RegistratorView } from '../../../http/index.ts';
import { type CheckServiceNode, nodeMaintenanceIn, readServiceMeta, shortIdLength } from '../../../base/model/index.ts';
import {
  containerOfInstance,
  count,
  reportedChangeMs,
  hostPort,
  portText,
  healthOf,
  isAgentCheck,
  isDiscoverable,
  isNodeDown,
  serverServiceId,
  shownStateOf,
  withCheckDetails,
} from '../../../views/index.ts';
import { CliCommand } from '../../components/cli-command.tsx';
import { CopyButton } from '../../components/copy-button.tsx';
import { Empty } from '../../components/data-states.tsx';
import { age, clock } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { StatusIcon } from '../../components/status-icon.tsx';
import { useHostReports } from '../../data/host-reports.ts';
import { useLive, usePolled } from '../../data/live-query.ts';
import { datacenter, pageUrl } from '../../router.ts';
import { settings } from '../../embedded-settings.ts';
import { CheckList } from '../catalog/check-list.tsx';
import { HealthLabel } from '../catalog/health-cell.tsx';
import {
  addressOf,
  containerIdOf,
  containerNameOf,
  instanceName,
  useInstances,
} from '../catalog/instance-accessors.ts';
import { DirectAddress, PermittedCallers } from '../catalog/private-ports.tsx';
import { PairList, TagList } from '../catalog/tags-and-metadata.tsx';
import { LogsButton, OpenLogs } from '../host/container-logs.tsx';
import { LogsCommand } from '../host/logs-command.tsx';
import { displayedMetadata } from './displayed-metadata.ts';
import { LocalMaintenance } from './local-maintenance.tsx';
import { RemoteMaintenance } from './remote-drain-instructions.tsx';

export function InstancePage(props: {
  readonly service: string;
  readonly node: string;
  readonly id: string;
}): JSX.Element {
  const { service, node, id } = props;
  const find = (instances: readonly CheckServiceNode[]): CheckServiceNode | undefined =>
    instances.find(({ Node, Service }) => Node.Node === node && Service.ID === id);
  return (
    <Loaded
      live={useInstances(service)}
      title={id}
      what={`view the service ${service} on ${node}`}
      needs={[
        { resource: 'service', name: service },
        { resource: 'node', name: node },
      ]}
      isEmpty={(instances) => find(instances) === undefined}
    >
      {(instances) => {
        const instance = find(instances);
        if (instance !== undefined) return <Instance instance={instance} all={instances} />;
        return (
          <div class="title">
            <h1>{id}</h1>
            <Empty title={`This instance is not registered on ${node}.`}>
              <a href={pageUrl('services', service)}>All instances of {service}</a>
            </Empty>
          </div>
        );
      }}
    </Loaded>
  );
}

function Instance(props: {
  readonly instance: CheckServiceNode;
  readonly all: readonly CheckServiceNode[];
}): JSX.Element {
  const { instance, all } = props;
  const { Node: node, Service: service } = instance;
  const self = useLive<AgentSelf>('/v1/agent/self');
  const isLocal = datacenter.value === settings.datacenter && self.data?.Config.NodeName === node.Node;
  const containerId = containerIdOf(service);
  const hasContainer = isLocal && containerId !== undefined;
  const registrator = usePolled<RegistratorView>(
    hasContainer ? `/v1/agent/registrator/${encodeURIComponent(containerId)}` : undefined,
  ).data;
  // Consul's servers store no reports, but this agent knows its own checks.
  const checks = withCheckDetails(instance.Checks, registrator?.checks);
  const { reports } = useHostReports(['name', service.Service], all);
  const report = reports.find((each) => each.node === node.Node);
  const container = registrator?.engines[0]?.containers[0] ?? containerOfInstance(service, report);
  const remoteName =
    isLocal || (self.data === undefined && self.error === undefined)
      ? undefined
      : (container?.name ?? containerNameOf(service));
  const since = reportedChangeMs(instance, report);
  // The check of a running agent says nothing about the instance, unless the instance is the server itself.
  const shownChecks = checks.filter(
    (check) => !isAgentCheck(check) || check.Status !== 'passing' || service.ID === serverServiceId,
  );
  const health = healthOf(checks, service.ID);
  const others = all.filter((each) => each !== instance && isDiscoverable(healthOf(each.Checks).state)).length;
  const nodeMaintenance = nodeMaintenanceIn(checks);
  const unavailableReason = maintenanceUnavailableReason(instance);
  return (
    <div class="split instance">
      <div class="list">
        <div class="title">
          <p class="muted">
            Instance of <a href={pageUrl('services', service.Service)}>{service.Service}</a> on{' '}
            <a href={pageUrl('nodes', node.Node)}>{node.Node}</a>
          </p>
          <h1>{container?.name ?? instanceName(service)}</h1>
          <p class="summary">
            <StatusIcon state={shownStateOf(health)} /> <HealthLabel {...health} />
            <span class="muted">
              {since !== undefined && ` since ${clock(since)} (${age(since)})`}
              {isDiscoverable(health.state) ? ', included in' : ', excluded from'} DNS responses and queries for healthy
              instances
            </span>
          </p>
        </div>
        <div class="pad sections">
          <section>
            <h2>Health checks</h2>
            {health.state === 'unchecked' && <p>This instance has no check of its own, so a failure goes unnoticed.</p>}
            {isNodeDown(checks) && <p>The node is down. The other checks show their last known results.</p>}
            <CheckList checks={shownChecks} />
          </section>
          <section>
            <h2>Registration</h2>
            <PairList pairs={registrationOf(instance, container?.image)} />
          </section>
          <PermittedCallers services={[service]} heading="h2" />
          <section>
            <h2>Tags</h2>
            <TagList tags={service.Tags ?? []} />
          </section>
          <section>
            <h2>Metadata</h2>
            <PairList pairs={displayedMetadata(service.Meta)} />
          </section>
        </div>
      </div>
      <aside class="panel" aria-label="Actions">
        {remoteName !== undefined && (
          <section class="actions">
            <h2>Container</h2>
            <LogsCommand container={remoteName} node={node.Node} />
            {container && <a href={pageUrl('nodes', node.Node, 'containers', container.name)}>Registration details</a>}
          </section>
        )}
        <section class="actions">
          <h2>Maintenance</h2>
          {isDiscoverable(health.state) && unavailableReason === undefined && (
            <p class={others === 0 ? 'warn' : ''}>
              {others === 0
                ? `This is the only available instance of ${service.Service}.`
                : `${count(others, 'other instance is', 'other instances are')} available.`}
            </p>
          )}
          {nodeMaintenance !== undefined && (
            <div>
              <p>The whole node is in maintenance mode. To end it, run this on {node.Node}:</p>
              <CliCommand node={node.Node} command="portolan maint -disable" />
            </div>
          )}
          {unavailableReason !== undefined ? (
            <p>{unavailableReason}</p>
          ) : isLocal ? (
            <LocalMaintenance instance={instance} startedAt={container?.startedAt ?? ''} />
          ) : (
            (self.data ?? self.error) !== undefined && <RemoteMaintenance instance={instance} />
          )}
        </section>
        {registrator !== undefined && container !== undefined && (
          <section>
            <h2>Container</h2>
            <div class="bar">
              <LogsButton container={container.name} node={node.Node} isEnabled={registrator.settings.exposeLogs} />
              <a href={pageUrl('nodes', node.Node, 'containers', container.name)}>Registration details</a>
            </div>
          </section>
        )}
      </aside>
      <OpenLogs isEnabled={registrator?.settings.exposeLogs === true} />
    </div>
  );
}

/** Explains why no agent can change the instance's maintenance mode, or returns undefined if one can. */
function maintenanceUnavailableReason({ Node, Service, Checks }: CheckServiceNode): string | undefined {
  if (Service.ID === serverServiceId)
    return 'The leader manages this instance, so it has no maintenance mode of its own.';
  if (isNodeDown(Checks)) return `The agent on ${Node.Node} is down. Maintenance mode can be changed when it is back.`;
  if (Checks.some(isAgentCheck)) return undefined;
  return 'Maintenance mode requires an agent, and this external node has none. Use the program that registered the instance to change it.';
}

function registrationOf(
  instance: CheckServiceNode,
  image: string | undefined,
): readonly (readonly [string, JSX.Element | string])[] {
  const { Service: service } = instance;
  const containerId = containerIdOf(service)?.slice(0, shortIdLength);
  const name = containerNameOf(service);
  const { Passing = 1, Warning = 1 } = service.Weights ?? {};
  const { containerPort, protocol, clusterPort } = readServiceMeta(service.Meta);
  const address = service.SocketPath || hostPort(addressOf(instance), service.Port);
  const pairs: readonly (readonly [string, JSX.Element | string | undefined])[] = [
    ['Address', <DirectAddress key="address" address={address} meta={service.Meta} />],
    ...Object.entries(service.TaggedAddresses ?? {})
      .filter(([, { Address, Port }]) => Address !== addressOf(instance) || Port !== service.Port)
      .map(([tag, { Address, Port }]) => [`Address (${tag})`, hostPort(Address, Port)] as const),
    ['Service ID', <CopyButton key="id" text={service.ID} />],
    ['Kind', service.Kind],
    ['Container', containerId && (name === undefined ? containerId : `${name} (${containerId})`)],
    ['Container port', containerPort === 0 ? '' : portText(`${containerPort}/${protocol}`)],
    ['Cluster port', clusterPort?.toString()],
    ['Image', image],
    ['DNS weights', Passing === 1 && Warning === 1 ? '' : `passing ${Passing}, warning ${Warning}`],
  ];
  return pairs.flatMap(([label, value]) => (value ? [[label, value] as const] : []));
}
