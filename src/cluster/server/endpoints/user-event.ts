/** Handles `Internal.EventFire`, with which a server broadcasts an agent's user event to all members. */
import { multiErrorText } from '../../../base/lib/index.ts';
import { CallError, userEventBytesMax, userEventPrefix } from '../../../base/model/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';

/** Sends an event to every member of the datacenter, including this server. */
export type BroadcastEvent = (name: string, payload: Uint8Array) => void;

export function userEventHandlers(
  endpoint: EndpointDependencies,
  broadcast: BroadcastEvent,
): Handlers<'Internal.EventFire'> {
  return {
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'Internal.EventFire': async (request) => {
      const name = userEventPrefix + request.Name;
      if (Buffer.byteLength(name) + request.Payload.length > userEventBytesMax) {
        const problem = `user event exceeds configured limit of ${userEventBytesMax} bytes before encoding`;
        throw new CallError(multiErrorText([`error broadcasting event to segment "": ${problem}`]));
      }
      broadcast(name, request.Payload);
      return queryMeta(endpoint, 0);
    },
  };
}
