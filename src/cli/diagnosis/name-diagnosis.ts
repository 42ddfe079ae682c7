/** Decides whether the argument of `doctor NAME` is the destination of a call, or names containers. */
import { type AgentClient, UnexpectedResponseError } from '../../api-client/index.ts';
import { listServiceNames } from '../cluster-view/index.ts';
import { fetchHost, type Host } from '../host-view/index.ts';
import { diagnoseContainers } from './containers/container-diagnosis.ts';
import { findNamedContainers } from './containers/named-containers.ts';
import { diagnoseCall } from './call-diagnosis.ts';
import type { Diagnosis } from './diagnosis.ts';
import { isBareName, parseCalledName, serviceCall } from './trace/called-name.ts';
import type { TraceOptions } from './trace/container-path.ts';
import { domainOf } from './trace/read-name.ts';

export async function diagnoseName(agent: AgentClient, text: string, options: TraceOptions): Promise<Diagnosis> {
  const host = await fetchHost(agent).catch((error: unknown) => {
    if (error instanceof UnexpectedResponseError && error.status === 403) return undefined;
    throw error;
  });
  const called = (await isUnusualServiceName(agent, text, host))
    ? serviceCall(text)
    : parseCalledName(text, domainOf(host));
  // Without agent:read, no container is visible.
  if (host !== undefined && options.from === undefined && isBareName(called)) {
    const named = await findNamedContainers(agent, host, called.host);
    if (named.length > 0) return await diagnoseContainers(agent, { host, called, named }, options);
  }
  return await diagnoseCall(agent, { host, called }, options);
}

/** A printed command passes a service's name as it is, although that may look like a URL or a connection string. */
async function isUnusualServiceName(agent: AgentClient, text: string, host: Host | undefined): Promise<boolean> {
  if (/^[\w.-]+(?::\d+)?$/.test(text)) return false;
  const isLocal =
    host !== undefined &&
    (host.view.rows.some(({ service }) => service?.name === text) ||
      host.exits.some(({ services }) => services.includes(text)));
  return isLocal || (await listServiceNames(agent))?.includes(text) === true;
}
