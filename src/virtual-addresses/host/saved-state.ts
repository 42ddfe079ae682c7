/**
 * Stores the container ports and members of the table. After a restart of the agent they stay in use until Docker and
 * the servers have responded.
 */
import { isValidPort } from '../../host-model/index.ts';
import type { ContainerPort, FileStore, Logger } from '../../interfaces/index.ts';
import { fieldsOf, StateFile } from '../../lib/index.ts';
import { ipv4Of } from '../ipv4.ts';

export interface SavedState {
  readonly ports: readonly ContainerPort[];
  readonly members: readonly string[];
  /** The content of the bridge table that belongs to the ports. Earlier versions did not store it. */
  readonly bridgePorts?: Readonly<Record<string, unknown>> | undefined;
}

export function savedStateFile(files: FileStore | undefined, logger: Logger): StateFile<SavedState> {
  return new StateFile({
    files,
    logger,
    path: 'cluster-port-rules.json',
    consequence: 'waiting for Docker and the servers',
    decode: (document) => {
      const { ports, members, bridgePorts } = fieldsOf(document) ?? {};
      if (!Array.isArray(ports) || !Array.isArray(members)) return undefined;
      return {
        ports: (ports as ContainerPort[]).filter(isValidPort),
        members: (members as string[]).filter((address) => ipv4Of(address) === address),
        bridgePorts: fieldsOf(bridgePorts),
      };
    },
  });
}
