import { describe, expect, test } from 'vitest';
import { addressOfReverseName, addressToHex } from '../../../../src/dns/wire/address.ts';

describe('addresses', () => {
  test.each([
    ['4.3.2.1.in-addr.arpa', '01020304'],
    [`${'1.'.padEnd(64, '0.')}ip6.arpa`, '1'.padStart(32, '0')],
  ])('the reverse name %s is %s', (name, hex) => {
    expect(addressToHex(addressOfReverseName(name.split('.'))!)).toBe(hex);
  });

  test.each(['10.in-addr.arpa', 'arpa', '5.4.3.2.1.in-addr.arpa', '256.0.0.1.in-addr.arpa', '1.0.ip6.arpa', 'g'])(
    '%s is not a complete reverse name',
    (name) => {
      expect(addressOfReverseName(name.split('.'))).toBeNull();
    },
  );
});
