import { expect, test, vi } from 'vitest';
import type { Endpoint } from '../../../src/http/endpoint.ts';
import { reauthorizing } from '../../../src/http/reauthorize.ts';
import type { HttpResponse } from '../../../src/http/response.ts';

const turn = () => new Promise(setImmediate);

async function get(response: object, guard: () => Promise<void>): Promise<HttpResponse> {
  const endpoint = { pattern: '/', methods: { GET: async () => response } } as unknown as Endpoint;
  const { GET } = reauthorizing(endpoint, guard).methods as { GET: (request: object) => Promise<HttpResponse> };
  return await GET({});
}

test('a response that has waited is not sent if its token has lost the permission', async () => {
  await expect(get({}, () => Promise.reject(new Error('Permission denied')))).rejects.toThrow('Permission denied');
});

test('a streamed line needs a check that began after it, and a denial closes the stream', async () => {
  const checks: { resolve: () => void; reject: (error: Error) => void }[] = [];
  let write!: (line: string) => void;
  const source = { stream: (sink: { write: typeof write }) => void (write = sink.write) };
  const { stream } = await get(source, () => new Promise((resolve, reject) => checks.push({ resolve, reject })));
  const sink = { write: vi.fn(() => true), close: vi.fn() };
  stream!(sink);
  write('before the check');
  write('during the check');
  expect(sink.write).not.toHaveBeenCalled();
  checks[0]!.resolve();
  await turn();
  checks[1]!.reject(new Error('Permission denied'));
  await turn();
  expect([sink.write.mock.calls, sink.close.mock.calls.length]).toEqual([[['before the check']], 1]);
});
