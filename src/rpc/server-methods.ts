/** The RPC methods that servers offer on port 8300, with their request and response types. */
import type { Shape } from '../codec/index.ts';
import type { CallName, CallReply, CallRequest, ServerCallName, ServerCalls } from '../model/index.ts';
import { callShapes, serverCallShapes } from '../model/wire/index.ts';
import type { RpcClient } from './client.ts';
import type { RpcServerAddress } from './dial.ts';

/** Every call of port 8300: those of front doors, and those that only agents and servers make. */
export type AnyCallName = CallName | ServerCallName;
export type AnyCallRequest<M extends AnyCallName> = M extends CallName
  ? CallRequest<M>
  : M extends ServerCallName
    ? ServerCalls[M]['request']
    : never;
export type AnyCallReply<M extends AnyCallName> = M extends CallName
  ? CallReply<M>
  : M extends ServerCallName
    ? ServerCalls[M]['reply']
    : never;

/** Calls that need no certificate, which are reached over selector 7 and nowhere else. */
export type InsecureCallName = 'AutoEncrypt.Sign' | 'AutoConfig.InitialConfiguration';

const {
  'AutoEncrypt.Sign': autoEncryptSign,
  'AutoConfig.InitialConfiguration': initialConfiguration,
  ...secureServerCallShapes
} = serverCallShapes;

/** Shapes for the RPC client and server of selectors 0 and 4. */
export const serverMethods = { ...callShapes, ...secureServerCallShapes };
/** Shapes for those of selector 7. */
export const insecureMethods = {
  'AutoEncrypt.Sign': autoEncryptSign,
  'AutoConfig.InitialConfiguration': initialConfiguration,
};

export interface Asking {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
  /** What of the answer is read, and comes back; left out: all. */
  readonly reply?: Shape<unknown, never>;
}

/** Of a long answer little is needed, and nothing is to be made of the rest. */
export interface AskingSome<T> {
  readonly signal?: AbortSignal;
  readonly reply: Shape<T, never>;
}

/**
 * Makes one call on one server.
 * @throws RpcError
 */
export type CallServer = <M extends Exclude<AnyCallName, InsecureCallName>>(
  to: RpcServerAddress,
  method: M,
  request: AnyCallRequest<M>,
  options?: Asking,
) => Promise<AnyCallReply<M>>;

/** Any call of port 8300 but those that need no certificate. */
export type ServersCallName = Parameters<CallServer>[1];

/** A `NamedCaller` that also knows the calls without a front door. */
export interface ServersCaller {
  /** @throws CallError, the signal's reason. */
  call<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ): Promise<AnyCallReply<M>>;
}

/** The client for {@link serverMethods} as servers use it. */
export function callServerBy(client: RpcClient<typeof serverMethods>): CallServer {
  // One table gives both their types; the compiler cannot follow it through the method's name.
  const { call } = client as unknown as { readonly call: CallServer };
  return call;
}
