/** Accessors for a service instance in the catalog. */
import { useMemo } from 'preact/hooks';
import { type CheckServiceNode, type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import { withReportedChecks } from '../../../views/index.ts';
import { useHostReports } from '../../data/host-reports.ts';
import { useLive } from '../../data/live-query.ts';
import { inDatacenter, pageUrl } from '../../router.ts';

/** The checks have the details from the hosts' reports. */
export function useInstances(service: string): ReturnType<typeof useLive<readonly CheckServiceNode[]>> {
  const live = useLive<readonly CheckServiceNode[]>(inDatacenter(`/v1/health/service/${encodeURIComponent(service)}`));
  const { reports } = useHostReports(['name', service], live.data);
  const data = useMemo(() => live.data && withReportedChecks(live.data, reports), [live.data, reports]);
  return data === undefined ? live : { ...live, data };
}

export const addressOf = ({ Node, Service }: CheckServiceNode): string => Service.Address || Node.Address;

export const instanceUrl = (service: string, node: string, id: string): string =>
  pageUrl('services', service, 'instances', node, id);

/** Returns the full ID of the container from which the service was registered. */
export const containerIdOf = ({ Meta }: NodeService): string | undefined => readServiceMeta(Meta).container;

/** Returns the container's name if the service has a default ID, which is `host:container:port`. */
export function containerNameOf(service: NodeService): string | undefined {
  if (containerIdOf(service) === undefined) return undefined;
  const [, name, port] = /^[^:]+:([A-Za-z0-9][\w.-]*):(\d+)(?::udp)?$/.exec(service.ID) ?? [];
  return port !== '0' && readServiceMeta(service.Meta).containerPort === Number(port) ? name : undefined;
}

export const instanceName = (service: NodeService): string => containerNameOf(service) ?? service.ID;
