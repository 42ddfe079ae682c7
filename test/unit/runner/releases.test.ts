// The upgrade tests take the last entry of the list as the previous release, so 0.10.0 must follow 0.9.0.
import { expect, test } from 'vitest';
import { ownVersion, releasedVersions } from '../../helpers/releases.ts';

test('the releases are in numeric order, and the version of the checkout follows them', () => {
  const versions = [...releasedVersions, ownVersion];
  expect(versions).toEqual(versions.toSorted(new Intl.Collator('en', { numeric: true }).compare));
});
