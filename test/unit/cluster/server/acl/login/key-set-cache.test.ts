import { expect, test } from 'vitest';
import { KeySetCache, type ResponseHeaders } from '../../../../../../src/cluster/server/acl/login/key-set-cache.ts';
import { VirtualClock } from '../../../../../helpers/sim/virtual-clock.ts';

/** Creates a key cache with a fake issuer. Instead of keys, each request returns its own sequence number. */
function setUp(headers: ResponseHeaders = {}) {
  const clock = new VirtualClock();
  const issuer = { requests: 0, isDown: false };
  const cache = new KeySetCache(clock, () => {
    const keys = ++issuer.requests;
    return issuer.isDown ? Promise.reject(new Error('down')) : Promise.resolve({ keys, headers });
  });
  return { clock, issuer, cache };
}

test.each([
  [{}, 300],
  [{ 'cache-control': 'public, Max-Age=60' }, 60],
  [{ 'cache-control': 'max-age=60', age: '50' }, 10],
  [{ 'cache-control': 'max-age=86400' }, 3600],
  [{ 'cache-control': 'max-age=0' }, 1],
  [{ 'cache-control': 'max-age=soon' }, 1],
  [{ 'cache-control': 'no-cache, max-age=60' }, 1],
  [{ 'cache-control': 'no-store' }, 1],
  [{ date: 'Mon, 01 Jan 2024 00:00:00 GMT', expires: 'Mon, 01 Jan 2024 00:02:00 GMT' }, 120],
  [{ expires: 'never' }, 1],
])('keys with the headers %j are cached for %i s', async (headers, seconds) => {
  const { clock, cache } = setUp(headers);
  await cache.current();
  await clock.advance(seconds * 1000 - 1);
  expect(await cache.current()).toBe(1);
  await clock.advance(1);
  expect(await cache.current()).toBe(2);
});

test('expired keys are used for one more hour while refresh requests fail', async () => {
  const { clock, issuer, cache } = setUp();
  await cache.current();
  issuer.isDown = true;
  await clock.advance(300_000 + 3_600_000 - 1);
  expect(await cache.current()).toBe(1);
  await clock.advance(1);
  await expect(cache.current()).rejects.toThrow('down');
});

test('a failed request is repeated only after 5 s', async () => {
  const { clock, issuer, cache } = setUp();
  issuer.isDown = true;
  await expect(cache.current()).rejects.toThrow('down');
  issuer.isDown = false;
  await clock.advance(4999);
  await expect(cache.current()).rejects.toThrow('down');
  await expect(cache.refreshed()).rejects.toThrow('down');
  await clock.advance(1);
  expect(await Promise.all([cache.current(), cache.refreshed()])).toEqual([2, 2]);
});
