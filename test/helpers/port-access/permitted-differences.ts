/** Lists how access to a port may differ between plain Compose on one host and a deployment on several. */
import { type RandomService, undeclaredPort } from './random-application.ts';

export interface Caller {
  readonly name: string;
  /** The outside machine has no host, and only the application's containers have a service. */
  readonly host?: 0 | 1;
  readonly service?: RandomService;
}

/** A caller has got the response of a port, by its short name or in any way. */
export interface Access {
  readonly caller: Caller;
  readonly callee: RandomService;
  readonly port: number;
  readonly way: 'short name' | 'any way';
}

/** Each key is in a list of differences, in docs/optional/deploy.md or docs/optional/deployment-rules.md. */
export const lostAcrossHosts: Readonly<Record<string, (access: Access) => boolean>> = {
  'Only declared TCP ports are': ({ port }) => port === undeclaredPort,
  'A caller needs a network that is not `internal`': ({ caller }) => caller.service?.networks.join() === 'inner',
  'That address leads to it only on its own host': ({ callee, way }) =>
    callee.binding === 'bridge' && way === 'any way',
};
export const gainedAcrossHosts = 'All containers of the cluster can also call it by name';
