/** The RPC methods that servers offer on port 8300, with their request and response types. */
import type { Shape } from '../../base/codec/index.ts';
import type { CallName, CallReply, CallRequest, ServerCallName, ServerCalls } from '../../base/model/index.ts';
import { callShapes, serverCallShapes } from '../../base/model/wire/index.ts';
import type { RpcClient } from './client.ts';
import type { RpcServerAddress } from './dial.ts';

/** All RPC methods: those behind the public APIs, and those that only agents and servers call. */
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

/**
 * The methods that need no client certificate. A client can call them only on a connection of the "insecure TLS" type,
 * which it selects by sending 7 as the first byte.
 */
export type InsecureCallName = 'AutoEncrypt.Sign' | 'AutoConfig.InitialConfiguration';

const {
  'AutoEncrypt.Sign': autoEncryptSign,
  'AutoConfig.InitialConfiguration': initialConfiguration,
  ...secureServerCallShapes
} = serverCallShapes;

/** The request and reply shapes of the methods on ordinary RPC connections, whether plain or multiplexed. */
export const serverMethods = { ...callShapes, ...secureServerCallShapes };
/** The kind of each method, which selects the servers that may handle it. */
export const callKinds = Object.fromEntries(Object.entries(serverMethods).map(([name, { kind }]) => [name, kind])) as {
  readonly [M in keyof typeof serverMethods]: (typeof serverMethods)[M]['kind'];
};
/** The request and reply shapes of the methods on TLS connections without a client certificate. */
export const insecureMethods = {
  'AutoEncrypt.Sign': autoEncryptSign,
  'AutoConfig.InitialConfiguration': initialConfiguration,
};

export interface CallServerOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
  /** Selects the part of the response to decode and return. The default is all of it. */
  readonly reply?: Shape<unknown, never>;
}

/** Options for a call that decodes only a small part of a large response and skips the rest. */
export interface PartialReplyOptions<T> {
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
  options?: CallServerOptions,
) => Promise<AnyCallReply<M>>;

/** The names of the regular RPC methods. The methods with which a client obtains its first certificate are excluded. */
export type ServersCallName = Parameters<CallServer>[1];

/** A `NamedCaller` that also supports the internal methods, which no public API exposes. */
export interface ServersCaller {
  /** @throws CallError, or the signal's reason if the call is aborted. */
  call<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ): Promise<AnyCallReply<M>>;
}

/** Adapts a client of {@link serverMethods} to the `CallServer` type. */
export function toCallServer(client: RpcClient<typeof serverMethods>): CallServer {
  // The cast is safe, because both types derive from `serverMethods`. The compiler cannot prove that for a generic
  // method name.
  const { call } = client as unknown as { readonly call: CallServer };
  return call;
}
