import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { readJwtSettings } from '../../../../../src/cluster/server/acl/login/jwt-settings.ts';

test('a JWT auth method has at most 64 public keys', () => {
  const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' });
  const read = (length: number) => readJwtSettings({ JWTValidationPubKeys: Array.from({ length }, () => pem) });
  expect(read(64).origin).toHaveProperty('keys.length', 64);
  expect(() => read(65)).toThrow("'JWTValidationPubKeys' has 65 keys, max: 64");
});
