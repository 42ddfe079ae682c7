/**
 * Stores the container ports and members of the table. After a restart of the agent they stay in use until Docker and
 * the servers have responded.
 */
import { isValidPort } from '../../host-model/index.ts';
import type { ContainerPort, FileStore, Logger } from '../../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../../base/lib/index.ts';
import { ipv4Of } from '../ipv4.ts';
import { type Caller, isCaller } from '../private/callers.ts';

export interface SavedState {
  readonly ports: readonly ContainerPort[];
  readonly members: readonly string[];
  /** The content of the bridge table that belongs to the ports. Earlier versions did not store it. */
  readonly bridgePorts?: Readonly<Record<string, unknown>> | undefined;
  /** The network of each bridge, and the containers that have several. They decide who may call a private port. */
  readonly networks?: Readonly<Record<string, unknown>> | undefined;
  readonly callers?: readonly Caller[];
}

const isPrivate = ({ privateTo }: ContainerPort): boolean => privateTo !== undefined;

/** Version 0.4.0 would restore a private port without its guard, so those are stored under a key that it does not read. */
export function documentOf({ ports, ...rest }: SavedState): unknown {
  return { ports: ports.filter((port) => !isPrivate(port)), privatePorts: ports.filter(isPrivate), ...rest };
}

export function savedStateFile(files: FileStore | undefined, logger: Logger): StateFile<SavedState> {
  return new StateFile({
    files,
    logger,
    path: 'cluster-port-rules.json',
    consequence: 'waiting for Docker and the servers',
    decode: (document) => {
      const { ports, privatePorts, members, bridgePorts, networks, callers } = fieldsOf(document) ?? {};
      if (!Array.isArray(ports) || !Array.isArray(members)) return undefined;
      const guarded = Array.isArray(privatePorts) ? (privatePorts as ContainerPort[]).filter(isPrivate) : [];
      return {
        ports: [...(ports as ContainerPort[]), ...guarded].filter(isValidPort),
        members: (members as string[]).filter((address) => ipv4Of(address) === address),
        bridgePorts: fieldsOf(bridgePorts),
        networks: fieldsOf(networks),
        callers: Array.isArray(callers) ? callers.filter(isCaller) : [],
      };
    },
  });
}
