/** Inputs for the RPC port, from a caller without a credential and from a holder of `host.secret`. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { encodeShape, makeCertificateRequest, MsgpackReader, type Shape } from '../../../src/base/codec/index.ts';
import { type MsgpackValue } from '../../../src/base/codec/msgpack/schemaless-value.ts';
import { spiffeUri } from '../../../src/base/model/index.ts';
import { insecureMethods, selectors, serverMethods } from '../../../src/cluster/rpc/index.ts';
import { responseHead } from '../../../src/cluster/rpc/message.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';
import { decodeMsgpack, encodeMsgpack } from '../../helpers/msgpack.ts';
import { mutatedConnection } from '../support/hostile-rpc.ts';
import { recordedCalls } from '../support/recorded-rpc.ts';
import type { Cluster } from './cluster.ts';
import { exchange, type Input, openTcp, responseWaitMs, type Source } from './input.ts';
import { mutated, type Mutation, type Template, withTextInEachField } from './templates.ts';

const textLengthMax = 500_000;
const Datacenter = 'dc1';

/** The recorded requests have realistic values, and the zero values add the methods and fields that they lack. */
const requests: readonly { readonly method: string; readonly request: Uint8Array }[] = [
  ...recordedCalls.filter(({ method }) => method in serverMethods || method in insecureMethods),
  ...Object.entries({ ...serverMethods, ...insecureMethods })
    // A config entry has no zero value. The recordings cover these two methods.
    .filter(([method]) => method !== 'ConfigEntry.Apply' && method !== 'ConfigEntry.Delete')
    .map(([method, { request }]) => ({ method, request: encodeShape(request as Shape<unknown>, request.zero) })),
];

function fieldsOf(request: Uint8Array): Record<string, unknown> {
  try {
    const value = decodeMsgpack(request);
    return value?.constructor === Object ? (value as Record<string, unknown>) : {};
  } catch {
    // Some recordings show Consul's response to a malformed request.
    return {};
  }
}

const encodeCall = (method: string, body: unknown): Buffer =>
  Buffer.concat([encodeMsgpack({ ServiceMethod: method, Seq: 1n }), encodeMsgpack(body as MsgpackValue)]);

/** Returns the error text and the body of a response, or undefined if it is incomplete. */
function parseResponse(bytes: Buffer): { readonly error: string; readonly body: Uint8Array } | undefined {
  try {
    const reader = new MsgpackReader(bytes);
    const { Error: error } = responseHead.read(reader);
    const body = bytes.subarray(reader.position);
    reader.skip();
    return { error, body };
  } catch {
    return undefined;
  }
}

/** Makes one call. If no complete response arrives in time, the connection is closed. */
function call(socket: TLSSocket, request: Buffer, waitMs = responseWaitMs): Promise<ReturnType<typeof parseResponse>> {
  return new Promise((resolve) => {
    let received = Buffer.alloc(0);
    const timer = setTimeout(() => socket.destroy(), waitMs);
    const finish = (): void => {
      clearTimeout(timer);
      socket.off('data', onData).off('close', finish);
      resolve(parseResponse(received));
    };
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      if (parseResponse(received) !== undefined) finish();
    };
    socket.on('data', onData).on('close', finish).write(request);
  });
}

export class RpcSource implements Source {
  readonly #cluster: Cluster;
  readonly #random: FuzzRandom;
  readonly #onError: (text: string) => void;
  readonly #connections = new Map<TestAgent, TLSSocket>();
  #identity = { cert: '', key: '' };
  #hostTemplates: readonly Template[] = [];
  #anonymousTemplates: readonly Template[] = [];

  /** @param onError receives the text of each error response. */
  constructor(cluster: Cluster, random: FuzzRandom, onError: (text: string) => void) {
    this.#cluster = cluster;
    this.#random = random;
    this.#onError = onError;
  }

  /** Obtains a client certificate from every server, which also makes them load their X.509 code. */
  async start(): Promise<void> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const uri = spiffeUri({ kind: 'agent', trustDomain: 'unknown', datacenter: Datacenter, agent: 'host' });
    const CSR = await makeCertificateRequest(privateKey, 'host', { uri, dnsNames: [], ipAddresses: [] });
    const { token } = this.#cluster.host;
    for (const server of this.#cluster.servers) {
      const body = await waitUntil('a client certificate', async () => {
        const socket = await this.#openTls(server, selectors.insecure);
        const response = await call(socket, encodeCall('AutoEncrypt.Sign', { Datacenter, CSR, Token: token }), 30_000);
        socket.destroy();
        return response?.error === '' && response.body;
      });
      const { IssuedCert } = decodeMsgpack(body) as { IssuedCert: { CertPEM: string } };
      this.#identity = { cert: IssuedCert.CertPEM, key: privateKey.export({ type: 'sec1', format: 'pem' }) };
    }
    const templatesWith = (Token: string): Template[] =>
      requests.map(({ method, request }) => ({
        name: method,
        create: () => {
          const fields = fieldsOf(request);
          // A blocking query would only make the fuzzer wait. Mutations still produce some.
          const noWait = 'MinQueryIndex' in fields && { MinQueryIndex: 0n, MaxQueryTime: 1n };
          return { ...fields, ...noWait, ...('CSR' in fields && { CSR }), Datacenter, Token };
        },
      }));
    this.#hostTemplates = templatesWith(token).filter(({ name }) => name in serverMethods);
    this.#anonymousTemplates = templatesWith('').filter(({ name }) => name in insecureMethods);
  }

  *sweep(): Iterable<Input> {
    const random = this.#random;
    // Callers without a credential reach few fields, so each one gets many kinds of text.
    for (let left = 20; left > 0; left--) {
      for (const each of withTextInEachField(this.#anonymousTemplates, random, 4000)) yield this.#anonymousCall(each);
    }
    for (const each of withTextInEachField(this.#hostTemplates, random, 60_000)) yield this.#hostCall(each);
  }

  next(): Input {
    const random = this.#random;
    const roll = random.next();
    if (roll < 0.7) return this.#hostCall(mutated(random.pick(this.#hostTemplates), random, textLengthMax));
    if (roll < 0.85) return this.#anonymousCall(mutated(random.pick(this.#anonymousTemplates), random, textLengthMax));
    const bytes = mutatedConnection(random);
    const isHost = roll < 0.93;
    return {
      kind: isHost ? 'RPC bytes with the host secret' : 'RPC bytes without a credential',
      description: bytes.toString('hex', 0, 200),
      send: async (server) => {
        const socket = isHost ? await this.#openTls(server, selectors.tls) : openTcp(server.ports.server);
        return (await exchange(socket, bytes)).length > 0;
      },
    };
  }

  close(): void {
    for (const socket of this.#connections.values()) socket.destroy();
  }

  #hostCall({ template, message, description }: Mutation<Template>): Input {
    const send = async (server: TestAgent): Promise<boolean> => {
      let socket = this.#connections.get(server);
      if (socket?.writable !== true) {
        socket = await this.#openTls(server, selectors.tls);
        socket.write(Uint8Array.of(selectors.rpc));
        this.#connections.set(server, socket);
      }
      return this.#isAccepted(await call(socket, encodeCall(template.name, message)));
    };
    return { kind: 'RPC with the host secret', description, send };
  }

  #anonymousCall({ template, message, description }: Mutation<Template>): Input {
    const send = async (server: TestAgent): Promise<boolean> => {
      const socket = await this.#openTls(server, selectors.insecure);
      const response = await call(socket, encodeCall(template.name, message));
      socket.destroy();
      return this.#isAccepted(response);
    };
    return { kind: 'RPC without a credential', description, send };
  }

  #isAccepted(response: ReturnType<typeof parseResponse>): boolean {
    if (response !== undefined) this.#onError(response.error);
    return response?.error === '';
  }

  async #openTls(server: TestAgent, selector: number): Promise<TLSSocket> {
    const tcp = openTcp(server.ports.server);
    await new Promise((resolve) => tcp.write(Uint8Array.of(selector), resolve));
    const identity = selector === selectors.tls ? this.#identity : {};
    const socket = connectTls({ socket: tcp, ca: this.#cluster.host.ca, servername: 'server.dc1.consul', ...identity });
    await once(socket, 'secureConnect');
    return socket.on('error', () => {});
  }
}
