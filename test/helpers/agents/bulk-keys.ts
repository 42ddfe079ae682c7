/** Fills a server with keys, and moves its snapshots to and from files, for the tests of large states. */
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { globalAgent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { sendRequest, type TestResponse } from './agent-requests.ts';

export interface HttpTarget {
  readonly host: string;
  readonly port: number;
}

/** The limit of a transaction. */
const keysPerTransaction = 64;
const transactionsPerBatch = 16;
export const keysPerBatch = keysPerTransaction * transactionsPerBatch;

/**
 * Writes one batch of keys of 64 bytes, the size for which the sizing page gives its figures.
 * @returns a response that reports a failure, if there is one.
 */
export async function writeKeyBatch(target: HttpTarget, prefix: string, batch: number): Promise<TestResponse> {
  const Value = Buffer.alloc(64, batch).toString('base64');
  const write = (transaction: number): Promise<TestResponse> => {
    const body = Array.from({ length: keysPerTransaction }, (_, at) => ({
      KV: { Verb: 'set', Key: `${prefix}/${batch}/key-${transaction}-${at}`, Value },
    }));
    return sendRequest({ ...target, agent: globalAgent }, 'PUT', '/v1/txn', { body });
  };
  const responses = await Promise.all(Array.from({ length: transactionsPerBatch }, (_, at) => write(at)));
  return responses.find(({ status }) => status !== 200) ?? responses[0]!;
}

/** Writes at least `count` keys. @throws Error if the server refuses one. */
export async function writeKeys(target: HttpTarget, prefix: string, count: number): Promise<void> {
  for (let batch = 0; batch * keysPerBatch < count; batch++) {
    const response = await writeKeyBatch(target, prefix, batch);
    if (response.status !== 200) throw new Error(`batch ${batch} failed with ${response.status}: ${response.text}`);
  }
}

export async function saveSnapshot(target: HttpTarget, file: string): Promise<void> {
  const sent = request({ ...target, agent: false, path: '/v1/snapshot' }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  if (response.statusCode !== 200) throw new Error(`the snapshot was not saved: ${await text(response)}`);
  await pipeline(response, createWriteStream(file));
}

export async function restoreSnapshot(target: HttpTarget, file: string): Promise<{ status: number; text: string }> {
  const sent = request({ ...target, agent: false, method: 'PUT', path: '/v1/snapshot' });
  createReadStream(file).pipe(sent);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, text: await text(response) };
}
