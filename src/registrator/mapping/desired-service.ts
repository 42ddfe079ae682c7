/** Defines a service that the mapping wants to be registered. */
import type { ServiceDefinition } from '../../model/index.ts';
import type { ManagedCheck } from './checks/checks.ts';
import type { Decision } from './decisions.ts';

export interface DesiredService {
  readonly id: string;
  /** The complete definition, including the ownership metadata. */
  readonly definition: ServiceDefinition & { readonly id: string };
  readonly managed: readonly ManagedCheck[];
  /** The container port, such as `80/tcp`, or "0" for a service without a port. */
  readonly port: string;
  readonly decisions: readonly Decision[];
  /** Whether the ID is `<host name>:<container name>:<port>`, which no other container has. */
  readonly hasDefaultId: boolean;
  /** Whether the name is derived from the image or the orchestrator because no label sets it. */
  readonly hasDefaultName: boolean;
  /** Whether the port comes from the engine and not only from a label. */
  readonly hasOwnPort: boolean;
  /** Whether the address is the detected one and not only from a label. */
  readonly hasOwnAddress: boolean;
}
