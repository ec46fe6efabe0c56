import { createHmac, hkdfSync, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HsmKeyId } from '../../../../src/core/ids.js';
import { CKM } from '../../../../src/core/pkcs11.js';
import { CryptoFixture } from '../../../support/hsm/crypto-fixture.js';
import { refusedWith } from '../../../support/refusal.js';

let desk: CryptoFixture;
const GENERIC = randomBytes(40);
/** the key and input of NIST's vector (CAVS 14.4) for AES-CMAC with a 32-bit counter */
const AES = Buffer.from('c10b152e8c97b77e18704e0f0bd38305', 'hex');
const FIXED = Buffer.from(
  '98cd4cbbbebe15d17dc86e6dbad800a2dcbd64f7c7ad0e78e9cf94ffdba89d03' +
    'e97eadf6c4f7b806caf52aa38f09d0eb71d71f497bcc6906b48d36c4',
  'hex',
);
const keys: Record<string, HsmKeyId> = {};

beforeAll(async () => {
  desk = await CryptoFixture.open();
  const uses = ['derive', 'sign'];
  for (const [name, type, value] of [
    ['aes', 'aes', AES],
    ['generic', 'generic-secret', GENERIC],
  ] as const) {
    const key = desk.p11Making(uses, { private: true });
    const content = { kind: 'secret-key', type, value };
    await desk.alice('object-create', { key, content, isSession: true });
    keys[name] = key.keyId;
  }
});
afterAll(() => desk[Symbol.dispose]());

async function derive(base: string, by: object, more: object = {}): Promise<Buffer> {
  const key = desk.p11Making(['sign'], { extractable: true, private: true });
  const fields = { baseId: keys[base], key, type: 'generic-secret', isSession: true };
  await desk.alice('p11-derive', { ...fields, ...by, ...more });
  return Buffer.from((await desk.alice('object-reveal', { keyId: key.keyId })).value);
}

const counter = (prf: number): { counterKdf: object } => ({
  counterKdf: { prf, before: Buffer.alloc(0), bits: 32, littleEndian: false, after: FIXED },
});

describe('the KDF in counter mode', () => {
  test("computes AES-CMAC in the token, as in NIST's vectors", async () => {
    const made = await derive('aes', counter(CKM.AES_CMAC), { length: 16 });
    expect(made.toString('hex')).toBe('26faf61908ad9ee881b8305c221db53f');
  });

  test.each([
    ['a generic secret', 'generic', GENERIC],
    ['an AES key', 'aes', AES],
  ])('computes HMACs with %s', async (_, name, bytes) => {
    const rounds = [1, 2].map((count) =>
      createHmac('sha384', bytes)
        .update(Buffer.of(0, 0, 0, count))
        .update(FIXED)
        .digest(),
    );
    const made = await derive(name, counter(CKM.SHA384_HMAC), { length: 64 });
    expect(made).toEqual(Buffer.concat(rounds).subarray(0, 64));
  });

  test.each([
    ['CMAC with a generic secret', 'generic', counter(CKM.AES_CMAC), 16, 'HsmMechanismInvalid'],
    ['a signature as its PRF', 'aes', counter(CKM.ECDSA), 16, 'HsmMechanismInvalid'],
    ['no length', 'aes', counter(CKM.AES_CMAC), undefined, 'HsmMechanismParamInvalid'],
    ['a point', 'aes', { kdf: 1, publicData: FIXED }, 16, 'HsmMechanismInvalid'],
  ])('refuses %s', async (_, name, by, length, code) => {
    expect(await refusedWith(derive(name, by, { ...(length && { length }) }))).toBe(code);
  });
});

describe('HKDF', () => {
  const info = Buffer.from('info');
  const salt = Buffer.from('salt');

  test('matches node:crypto, with data or a key as its salt', async () => {
    const expected = Buffer.from(hkdfSync('sha256', GENERIC, salt, info, 50));
    const hkdf = { hash: CKM.SHA256, steps: 'both', info };
    expect(await derive('generic', { hkdf: { ...hkdf, salt } }, { length: 50 })).toEqual(expected);
    const salted = Buffer.from(hkdfSync('sha256', GENERIC, AES, info, 32));
    expect(await derive('generic', { hkdf: { ...hkdf, saltId: keys['aes'] } })).toEqual(salted);
  });

  test('can also derive a data object', async () => {
    const key = desk.p11Making([], { private: true });
    const hkdf = { hash: CKM.SHA512, steps: 'extract', salt };
    const fields = { baseId: keys['generic'], key, type: 'data', hkdf, isSession: true };
    await desk.alice('p11-derive', fields);
    const { value } = await desk.alice('object-reveal', { keyId: key.keyId });
    expect(Buffer.from(value)).toEqual(createHmac('sha512', salt).update(GENERIC).digest());
  });

  test('needs keys from which the user may derive', async () => {
    const hkdf = { hash: CKM.SHA256, steps: 'both', saltId: keys['idle'] };
    keys['idle'] = await desk.createSecret(randomBytes(16), 'aes');
    const idle = { hkdf: { ...hkdf, saltId: keys['idle'] } };
    expect(await refusedWith(derive('generic', idle))).toBe('HsmUsageRefused');
    expect(await refusedWith(derive('idle', { hkdf: { ...hkdf, saltId: undefined } }))).toBe(
      'HsmUsageRefused',
    );
    const unknown = { hkdf: { ...hkdf, saltId: undefined, hash: CKM.AES_ECB } };
    expect(await refusedWith(derive('generic', unknown))).toBe('HsmMechanismParamInvalid');
  });
});
