import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import {
  isOpaque,
  getStockMechanisms,
  PARAMETER_KINDS,
  readMechanism,
  updatedParameter,
  type P11Mechanism,
} from '../../../src/protocol/p11/mechanism.js';
import {
  P11_DIALECT,
  P11Reader,
  P11WireError,
  P11Writer,
  type P11Version,
} from '../../../src/protocol/p11/wire.js';
import { mechanisms, P11_VERSIONS, STOCK_VERSIONS } from '../../support/pkcs11/p11-arbitraries.js';
import { writeMechanism } from '../../support/pkcs11/p11-client-codec.js';

function written(mechanism: P11Mechanism | null, version: P11Version): Buffer {
  const writer = new P11Writer(1);
  writeMechanism(writer, mechanism, version);
  return writer.end().subarray(12);
}

const createReader = (hex: string): P11Reader =>
  new P11Reader(Buffer.from(hex.replaceAll(' ', ''), 'hex'));

describe('a mechanism', () => {
  test.each(P11_VERSIONS)('is decoded as encoded in version %d', async (version) => {
    await fc.assert(
      fc.property(mechanisms(version), (mechanism) => {
        const reader = new P11Reader(written(mechanism, version));
        expect(readMechanism(reader, version)).toEqual(mechanism);
        expect(reader.left).toBe(0);
      }),
      { numRuns: 500 },
    );
  });

  test.each(P11_VERSIONS)('is refused when truncated in version %d', async (version) => {
    await fc.assert(
      fc.property(mechanisms(version), (mechanism) => {
        const bytes = written(mechanism, version);
        for (let length = 0; length < bytes.length; length += 1) {
          const cut = new P11Reader(bytes.subarray(0, length));
          expect(() => readMechanism(cut, version)).toThrow(P11WireError);
        }
      }),
    );
  });

  test('without parameter is followed by an absent array, in later versions by nothing', () => {
    const mechanism = { type: CKM.SHA256 };
    expect(written(mechanism, 0).toString('hex')).toBe('00000250ffffffff');
    expect(written(mechanism, 1).toString('hex')).toBe('00000250ffffffff');
    expect(written(mechanism, 2).toString('hex')).toBe('00000250');
  });

  test('that is unknown may have a parameter before version 2, which is skipped', () => {
    const reader = createReader('00001057 00000002 6162 07');
    expect(readMechanism(reader, 1)).toEqual({
      type: CKM.EDDSA,
      parameter: { kind: 'bytes', bytes: Buffer.from('ab') },
    });
    expect(reader.u8()).toBe(7);
  });

  test('may omit its parameter from version 2 on', () => {
    const mechanism = { type: CKM.AES_GCM };
    expect(written(mechanism, 2).toString('hex')).toBe('0000108700');
    expect(readMechanism(createReader('0000108700'), 2)).toEqual(mechanism);
    expect(() => written(mechanism, 1)).toThrow(TypeError);
  });

  test("with another mechanism's parameter is an internal error", () => {
    const parameter = { kind: 'length', length: 4 } as const;
    for (const version of STOCK_VERSIONS) {
      expect(() => written({ type: CKM.AES_CBC, parameter }, version)).toThrow(TypeError);
    }
  });

  test('that is NULL differs from number 0', () => {
    for (const version of STOCK_VERSIONS) {
      expect(readMechanism(createReader('ffffffff'), version)).toBeNull();
      expect(readMechanism(createReader('00000000 ffffffff'), version)).toEqual({ type: 0 });
    }
  });

  test('of a vendor has an unknown format', () => {
    for (const version of STOCK_VERSIONS) {
      const reader = createReader('80010005 01 0000');
      const mechanism = readMechanism(reader, version);
      expect(mechanism).toEqual({ type: 0x8001_0005 });
      expect(mechanism && isOpaque(mechanism)).toBe(true);
      expect(reader.left).toBe(3);
    }
    expect(isOpaque({ type: CKM.AES_GCM })).toBe(false);
  });

  test('of a vendor has its parameter in the dialect', () => {
    const parameter = { kind: 'gcm', iv: Buffer.alloc(0), ivBits: 0, aad: null, tagBits: 128 };
    const mechanism = { type: 0x8000_1087, parameter } as P11Mechanism;
    const hex = '8000108706000000000000000000000000ffffffff0000000000000080';
    expect(written(mechanism, P11_DIALECT).toString('hex')).toBe(hex);
    expect(readMechanism(createReader(hex), P11_DIALECT)).toEqual(mechanism);
  });

  test('has a parameter of any length, which is validated on use', () => {
    const iv = Buffer.from('0102', 'hex');
    expect(readMechanism(createReader('00001082 00000002 0102'), 1)).toEqual({
      type: CKM.AES_CBC,
      parameter: { kind: 'iv', iv },
    });
    expect(readMechanism(createReader('00001082 01 ffffffff'), 2)).toEqual({
      type: CKM.AES_CBC,
      parameter: { kind: 'iv', iv: new Uint8Array(0) },
    });
  });
});

test('the reply of C_DeriveKey2 tells whether there was a parameter', () => {
  const parameter = { kind: 'ecdh', kdf: 1, sharedData: null, publicData: null } as const;
  expect(updatedParameter({ type: CKM.ECDH1_DERIVE, parameter })).toBe(true);
  expect(updatedParameter({ type: CKM.ECDH1_DERIVE })).toBe(false);
  expect(updatedParameter({ type: CKM.SHA256_KEY_DERIVATION })).toBeNull();
});

describe('the mechanisms of clients', () => {
  const first = getStockMechanisms(0);
  const later = getStockMechanisms(1);

  test('grew with p11-kit 0.25 and have not changed since', () => {
    expect([...first].filter((type) => !later.has(type))).toEqual([]);
    expect(getStockMechanisms(2)).toBe(later);
  });

  test('in the first version are RSA, ECDSA without a digest, AES-ECB and HMAC', () => {
    const { RSA_PKCS_PSS, RSA_PKCS_OAEP, ECDSA, ECDSA_SHA1, AES_ECB, SHA256_HMAC } = CKM;
    for (const type of [RSA_PKCS_PSS, RSA_PKCS_OAEP, ECDSA, ECDSA_SHA1, AES_ECB, SHA256_HMAC]) {
      expect(first.has(type)).toBe(true);
    }
    const { SHA224, ECDSA_SHA256, AES_CBC, AES_GCM, AES_CTR, AES_CMAC, ECDH1_DERIVE } = CKM;
    for (const type of [SHA224, ECDSA_SHA256, AES_CBC, AES_GCM, AES_CTR, AES_CMAC, ECDH1_DERIVE]) {
      expect(first.has(type)).toBe(false);
      expect(later.has(type)).toBe(true);
    }
  });

  test('never include Edwards curves and AES key wrap', () => {
    const { EDDSA, EC_EDWARDS_KEY_PAIR_GEN, AES_KEY_WRAP, AES_KEY_WRAP_PAD, AES_CCM } = CKM;
    for (const type of [EDDSA, EC_EDWARDS_KEY_PAIR_GEN, AES_KEY_WRAP, AES_KEY_WRAP_PAD, AES_CCM]) {
      expect(later.has(type)).toBe(false);
    }
  });

  test('include two with parameters in the first version', () => {
    const kinds = [...first].flatMap((type) => PARAMETER_KINDS.get(type) ?? []);
    expect(kinds.sort()).toEqual(['oaep', 'pss']);
  });
});
