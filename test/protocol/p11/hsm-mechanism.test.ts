import { describe, expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import {
  hsmMechanism,
  isBlank,
  findMechanismInfo,
  macBytes,
} from '../../../src/protocol/p11/hsm-mechanism.js';
import { MECHANISMS } from '../../../src/protocol/p11/mechanism-table.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';

const convert = (mechanism: P11Mechanism) => {
  const info = findMechanismInfo(mechanism);
  return info && hsmMechanism(mechanism, info);
};
const iv = Buffer.alloc(16, 7);

describe('a mechanism for an HSM', () => {
  test('has its parameter in the format that HSMs expect', () => {
    const gcm = { kind: 'gcm', iv, ivBits: 0, aad: null, tagBits: 128 } as const;
    expect(convert({ type: CKM.AES_GCM, parameter: gcm })).toEqual({
      type: CKM.AES_GCM,
      iv,
      tagBits: 128,
    });
    expect(convert({ type: CKM.AES_CBC, parameter: { kind: 'iv', iv } })).toEqual({
      type: CKM.AES_CBC,
      iv,
    });
  });

  test('has the number that HSMs know', () => {
    expect(convert({ type: CKM.CLOUDHSM_EDDSA, parameter: undefined })).toEqual({
      type: CKM.EDDSA,
    });
  });

  test.each<[string, P11Mechanism]>([
    ['a missing parameter', { type: CKM.AES_CBC, parameter: undefined }],
    ['a short IV', { type: CKM.AES_CBC, parameter: { kind: 'iv', iv: iv.subarray(1) } }],
    ["another mechanism's parameter", { type: CKM.AES_GCM, parameter: { kind: 'iv', iv } }],
    ['an unknown mechanism', { type: 0x7fff_ffff, parameter: undefined }],
  ])('is refused with %s', (_, mechanism) => {
    expect(convert(mechanism)).toBeUndefined();
  });
});

test('prehashed Ed25519 accepts multi-part data', () => {
  const parameter = { kind: 'eddsa', isPrehashed: true, context: null } as const;
  expect(findMechanismInfo({ type: CKM.EDDSA, parameter })).toMatchObject({ hash: 'sha512' });
  expect(findMechanismInfo({ type: CKM.EDDSA, parameter: undefined })?.hash).toBeUndefined();
});

test('a MAC has the length of its hash or block', () => {
  const macLength = (type: number) => {
    const info = MECHANISMS.get(type);
    return info && macBytes(info);
  };
  expect(macLength(CKM.SHA384_HMAC)).toBe(48);
  expect(macLength(CKM.AES_CMAC)).toBe(16);
  expect(macLength(CKM.DES3_CMAC)).toBe(8);
});

test('an HSM generates the IV only if the given one is all zeros', () => {
  expect(isBlank(Buffer.alloc(12))).toBe(true);
  expect(isBlank(Buffer.of(0, 0, 1))).toBe(false);
});
