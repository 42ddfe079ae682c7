import { expect, test } from 'vitest';
import { EngineError } from '../../../../src/base/interfaces/index.ts';
import { negotiateApiVersion } from '../../../../src/platform/docker/api-version.ts';

const failWith = (status: number | undefined) => (): Promise<never> =>
  Promise.reject(new EngineError('failed', status));

test.each([
  ['1.41', '1.12', '1.41'],
  ['1.52', '1.44', '1.50'],
  ['1.54', '1.52', '1.52'],
])(
  'an engine with API version %s and minimum version %s is called with version %s',
  async (ApiVersion, MinAPIVersion, expected) => {
    const version = async (): Promise<object> => ({ ApiVersion, MinAPIVersion });
    expect(await negotiateApiVersion({ version, ping: failWith(403) })).toBe(expected);
  },
);

test('if every version request is denied, the version from /_ping is used', async () => {
  expect(await negotiateApiVersion({ version: failWith(403), ping: async () => '1.43' })).toBe('1.43');
});

test.each([undefined, 503])('an engine outage (status %s) fails the API version negotiation', async (status) => {
  await expect(negotiateApiVersion({ version: failWith(status), ping: async () => '1.43' })).rejects.toThrow('failed');
});
