/** Creates the component that withholds restored container services until they have been compared with Docker. */
import { createHash } from 'node:crypto';
import type { AntiEntropy } from '../local/anti-entropy.ts';
import type { LocalState } from '../local/local-state.ts';
import type { Registry } from '../local/registry.ts';
import { type EngineRun, RestoredContainers } from '../local/restored-containers.ts';
import { runsOnThisKernel } from '../local/shared-kernel.ts';
import { WithdrawnServices } from '../local/withdrawn-services.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

export function assembleRestoredContainers(
  { config, clock, logger, files, probes, platform, host }: AgentContext,
  { membership, role }: ClusterComponents,
  { state, sync, registry }: { readonly state: LocalState; readonly sync: AntiEntropy; readonly registry: Registry },
): RestoredContainers {
  const currentRun = async (endpoint: string): Promise<EngineRun> => {
    const bootId = (await probes.readFile('/proc/sys/kernel/random/boot_id'))?.trim();
    const machineId = (await probes.readFile('/etc/machine-id'))?.trim();
    // systemd asks programs not to store the machine ID itself.
    const machineDigest = machineId && createHash('sha256').update(`portolan ${machineId}`).digest('hex');
    const socketPath = /^unix:\/\/(.+)/.exec(endpoint)?.[1];
    const socketCreatedMs = socketPath === undefined ? undefined : await platform.modifiedAtMs(socketPath);
    return { endpoint, ...(bootId && { bootId }), ...(machineDigest && { machineDigest }), socketCreatedMs };
  };
  const countServers = async (): Promise<number> =>
    (await role.caller.call('Status.Peers', { Datacenter: config.datacenter })).length;
  const deregister = (id: string): Promise<boolean> => registry.deregisterService(id, 'registrator');
  return new RestoredContainers({
    state,
    sync,
    host,
    withdrawn: new WithdrawnServices({ state, sync, files, clock, logger, deregister }),
    files: config.registrator.enabled === false ? undefined : files,
    clock,
    logger,
    nodeName: config.nodeName,
    countServers: config.server.enabled ? countServers : undefined,
    currentRun,
    runsOnThisKernel: (container) => runsOnThisKernel(probes, container),
    setRestoring: (isRestoring) => membership.setRestoring(isRestoring),
  });
}
