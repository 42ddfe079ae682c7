/**
 * Adapts writes of multi-port services to Consul 1.22 and later. The agent sends `Ports` and also puts the default port
 * in `Port`, because older servers know only `Port`. Newer servers reject a service with both fields, so the write is
 * then repeated without `Port`.
 */
import {
  bothPortFieldsError,
  type CallReply,
  type CallRequest,
  failedWith,
  type NodeService,
  type TxnOp,
} from '../../base/model/index.ts';
import type { AnyCallReply, AnyCallRequest, ServersCaller, ServersCallName } from '../rpc/index.ts';

export function withMultiPortFallback(caller: ServersCaller): ServersCaller {
  const register = async (request: CallRequest<'Catalog.Register'>, signal?: AbortSignal): Promise<null> => {
    try {
      return await caller.call('Catalog.Register', request, signal);
    } catch (error) {
      const { Service } = request;
      if (!Service || !failedWith(error, bothPortFieldsError)) throw error;
      return await caller.call('Catalog.Register', { ...request, Service: withoutDefaultPort(Service) }, signal);
    }
  };
  const transact = async (request: CallRequest<'Txn.Apply'>, signal?: AbortSignal): Promise<CallReply<'Txn.Apply'>> => {
    const reply = await caller.call('Txn.Apply', request, signal);
    if (reply.Errors?.some(({ What }) => failedWith(What, bothPortFieldsError)) !== true) return reply;
    const Ops = (request.Ops ?? []).map((op): TxnOp =>
      op.Service ? { Service: { ...op.Service, Service: withoutDefaultPort(op.Service.Service) } } : op,
    );
    return await caller.call('Txn.Apply', { ...request, Ops }, signal);
  };
  return {
    call: <M extends ServersCallName>(
      method: M,
      request: AnyCallRequest<M>,
      signal?: AbortSignal,
    ): Promise<AnyCallReply<M>> => {
      // The casts are needed because comparing `method` does not narrow `M`.
      if (method === 'Catalog.Register')
        return register(request as CallRequest<'Catalog.Register'>, signal) as Promise<AnyCallReply<M>>;
      if (method === 'Txn.Apply')
        return transact(request as CallRequest<'Txn.Apply'>, signal) as Promise<AnyCallReply<M>>;
      return caller.call(method, request, signal);
    },
  };
}

function withoutDefaultPort<T extends Pick<NodeService, 'Port' | 'Ports'>>(service: T): T {
  return service.Ports === undefined ? service : { ...service, Port: 0 };
}
