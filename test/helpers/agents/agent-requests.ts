/** Sends HTTP requests and DNS queries to an agent under test. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type Agent, type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { decode, type DecodedPacket, encode, type RecordType } from 'dns-packet';

/** The timeout of a DNS query (ms). The query is sent only once, so the timeout allows for a busy machine. */
const dnsLimitMs = 10_000;

interface Target {
  readonly host: string;
  readonly port: number;
  /** A keep-alive agent. Without one, each request opens its own connection. */
  readonly agent?: Agent;
}

export interface RequestOptions {
  /** A string or bytes are sent unchanged, and any other value as JSON. */
  readonly body?: unknown;
  /** The timeout for the complete response (ms). */
  readonly timeoutMs?: number;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface TestResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** The parsed body, or undefined if it is not JSON. */
  readonly json: unknown;
}

/**
 * Sends one HTTP request, and resolves for any status.
 * @throws if the connection fails or times out.
 */
export async function sendRequest(
  target: Target,
  method: string,
  path: string,
  { body, timeoutMs, headers }: RequestOptions = {},
): Promise<TestResponse> {
  const sent = request({ agent: false, ...target, method, path, headers });
  const late = (): Error => new Error(`${target.host}: ${method} ${path} took longer than ${timeoutMs} ms`);
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => sent.destroy(late()), timeoutMs);
  try {
    return await new Promise((resolve, reject) => {
      sent.on('error', reject).on('response', (response) => void readResponse(response).then(resolve, reject));
      sent.end(typeof body === 'string' || body instanceof Uint8Array ? body : JSON.stringify(body));
    });
  } finally {
    clearTimeout(timer);
  }
}

async function readResponse(response: IncomingMessage): Promise<TestResponse> {
  const text = (await buffer(response)).toString();
  return { status: response.statusCode ?? 0, headers: response.headers, text, json: tryJson(text) };
}

function tryJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Returns whether the agent responds and knows a leader. */
export async function hasLeader(target: Target): Promise<boolean> {
  const response = await sendRequest(target, 'GET', '/v1/status/leader').catch(() => undefined);
  return response?.status === 200 && response.json !== '';
}

/** Sends one DNS query over UDP. */
export async function queryDns(
  { host, port }: Target,
  name: string,
  type: RecordType,
  { hasEdns = false } = {},
): Promise<DecodedPacket> {
  const additionals = hasEdns ? [{ type: 'OPT', name: '.', udpPayloadSize: 1232 } as never] : [];
  const socket = createSocket('udp4');
  const signal = AbortSignal.timeout(dnsLimitMs);
  try {
    socket.send(encode({ type: 'query', id: 1, flags: 0, questions: [{ type, name }], additionals }), port, host);
    const [message] = await once(socket, 'message', { signal });
    return decode(message as Buffer);
  } catch (error) {
    throw signal.aborted ? new Error(`no DNS answer for ${name}`) : error;
  } finally {
    socket.close();
  }
}
