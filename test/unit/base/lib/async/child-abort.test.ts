import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { withChildAbort } from '../../../../../src/base/lib/index.ts';

test('the child aborts with the reason of the parent, also if the parent aborted first', async () => {
  const parent = new AbortController();
  const abortParent = async (child: AbortController) => {
    parent.abort('stopped');
    return child.signal.reason;
  };
  expect(await withChildAbort(parent.signal, abortParent)).toBe('stopped');
  expect(await withChildAbort(parent.signal, async (child) => child.signal.reason)).toBe('stopped');
});

test('a child that aborts and fails leaves the parent unchanged', async () => {
  const { signal } = new AbortController();
  const fail = async (child: AbortController) => {
    child.abort(new Error('moved'));
    child.signal.throwIfAborted();
  };
  await expect(withChildAbort(signal, fail)).rejects.toThrow('moved');
  expect([signal.aborted, getEventListeners(signal, 'abort')]).toEqual([false, []]);
});
