import { describe, expect, test } from 'vitest';
import {
  isMlDsa,
  PARAMETER_SETS,
  seedBytes,
} from '../../../../src/core/cryptography/post-quantum.js';
import {
  expandSecret,
  extractSecret,
  pkcs8FromSecret,
  spkiFromSecret,
} from '../../../../src/hsm/token/keys/post-quantum-secret.js';

describe.each(PARAMETER_SETS)('an expanded %s key', (set) => {
  const seed = (fill: number): Buffer => Buffer.alloc(seedBytes(set), fill);

  test('has the public key of its seed', () => {
    for (const one of [seed(1), seed(2), seed(3)]) {
      expect(spkiFromSecret(set, expandSecret(set, one))).toEqual(spkiFromSecret(set, one));
    }
  });

  test('is found in its PKCS #8, unless that is truncated', () => {
    const secret = expandSecret(set, seed(1));
    const pkcs8 = pkcs8FromSecret(set, secret);
    expect(extractSecret(pkcs8)).toEqual({ set, secret });
    for (const end of [-1, 30]) expect(extractSecret(pkcs8.subarray(0, end))).toBeUndefined();
  });

  test('is refused if a part is damaged', () => {
    const { length } = expandSecret(set, seed(1));
    // ρ, tr, s1, s2 and t0; or dk_PKE, ek and H(ek)
    const parts = isMlDsa(set) ? [0, 64, 128, 850, length - 1] : [1, length - 65, length - 33];
    for (const at of parts) {
      const damaged = expandSecret(set, seed(1));
      damaged.writeUInt8(damaged.readUInt8(at) ^ 4, at);
      expect(() => spkiFromSecret(set, damaged), `byte ${at}`).toThrow('do not match');
    }
  });
});
