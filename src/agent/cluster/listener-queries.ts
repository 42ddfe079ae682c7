/**
 * Tells any agent of the datacenter what the container of a service listens on. A query has no token. It can therefore name
 * only a service that this agent has registered from a container, and it chooses neither the container nor the command.
 */
import { optOmitEmpty, record, shapes, text } from '../../base/codec/index.ts';
import { type Listener, type ListeningSockets, unreadSockets } from '../../base/lib/index.ts';
import type { Registrator } from '../../host/registrator/index.ts';
import { NodeQueries, type NodeQueriesOptions } from './node-queries.ts';

const response = record<ListeningSockets>({
  listeners: shapes.fullList(
    record<Omit<Listener, 'hasQueue'>>({
      address: shapes.str,
      port: shapes.uint,
      protocol: text<Listener['protocol']>(),
    }),
  ),
  waiting: optOmitEmpty(shapes.uint),
  waitingPorts: optOmitEmpty(shapes.list(shapes.uint)),
  error: shapes.str,
});

interface ListenerQueriesOptions extends NodeQueriesOptions {
  readonly registrators: readonly Pick<Registrator, 'readListeners'>[];
}

export class ListenerQueries extends NodeQueries<ListeningSockets> {
  constructor(options: ListenerQueriesOptions) {
    super(options, {
      name: 'portolan:listeners',
      response,
      errors: { timeout: 'Docker did not respond in time', busy: 'its agent is reading those of other containers' },
      failure: unreadSockets,
      async read(serviceId, signal) {
        for (const registrator of options.registrators) {
          const sockets = await registrator.readListeners(serviceId, signal);
          if (sockets !== undefined) return sockets;
        }
        return unreadSockets('its agent has not registered it from a running container');
      },
    });
  }
}
