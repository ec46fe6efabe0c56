import {
  createDecipheriv,
  createHmac,
  createPublicKey,
  createPrivateKey,
  generateKeyPairSync,
  randomBytes,
  sign,
} from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { VaultDirectory } from '../../src/core/vault.js';
import type { ClusterFixture } from '../support/cluster-fixture.js';
import type { KmsFixture } from '../support/kms-fixture.js';
import { useKmsOnHsm } from '../support/kms-on-hsm.js';
import { wrapMaterial } from '../support/wrapped-material.js';
import { rsaPair } from '../support/rsa-pair.js';

/** Material from OpenSSL in every kind of key, on a real HSM. */

let cluster: ClusterFixture;
let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at, hsms: cluster } = made));

const WRAPPINGS = [
  'RSAES_OAEP_SHA_1',
  'RSAES_OAEP_SHA_256',
  'RSA_AES_KEY_WRAP_SHA_1',
  'RSA_AES_KEY_WRAP_SHA_256',
] as const;
type Wrapping = (typeof WRAPPINGS)[number];

const pkcs8 = (pair: { privateKey: ReturnType<typeof createPrivateKey> }): Buffer =>
  pair.privateKey.export({ format: 'der', type: 'pkcs8' });
const rsa =
  (modulusLength: number, which = 0): (() => Buffer) =>
  () =>
    pkcs8(rsaPair(modulusLength, which));
const ec =
  (namedCurve: string): (() => Buffer) =>
  () =>
    pkcs8(generateKeyPairSync('ec', { namedCurve }));

/** New material for each spec, and a usage. */
const MATERIALS: Readonly<Record<string, readonly [usage: string, make: () => Buffer]>> = {
  SYMMETRIC_DEFAULT: ['ENCRYPT_DECRYPT', () => randomBytes(32)],
  HMAC_224: ['GENERATE_VERIFY_MAC', () => randomBytes(28)],
  HMAC_256: ['GENERATE_VERIFY_MAC', () => randomBytes(32)],
  HMAC_384: ['GENERATE_VERIFY_MAC', () => randomBytes(48)],
  HMAC_512: ['GENERATE_VERIFY_MAC', () => randomBytes(64)],
  RSA_2048: ['SIGN_VERIFY', rsa(2_048)],
  RSA_3072: ['ENCRYPT_DECRYPT', rsa(3_072)],
  RSA_4096: ['SIGN_VERIFY', rsa(4_096)],
  ECC_NIST_P256: ['SIGN_VERIFY', ec('prime256v1')],
  ECC_NIST_P384: ['KEY_AGREEMENT', ec('secp384r1')],
  ECC_NIST_P521: ['SIGN_VERIFY', ec('secp521r1')],
  ECC_SECG_P256K1: ['SIGN_VERIFY', ec('secp256k1')],
  ECC_NIST_EDWARDS25519: ['SIGN_VERIFY', () => pkcs8(generateKeyPairSync('ed25519'))],
};
const made = new Map<string, Buffer>();
const materialOf = (spec: string): Buffer => {
  const known = made.get(spec) ?? MATERIALS[spec]?.[1]() ?? expect.unreachable();
  made.set(spec, known);
  return known;
};

const FOREVER = { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' };

async function emptyKey(KeySpec: string): Promise<string> {
  const KeyUsage = MATERIALS[KeySpec]?.[0];
  const { KeyId, KeyState } = await at.createKey({ KeySpec, KeyUsage, Origin: 'EXTERNAL' });
  expect(KeyState).toBe('PendingImport');
  return KeyId;
}

async function parameters(
  KeyId: string,
  WrappingAlgorithm: Wrapping,
  WrappingKeySpec = 'RSA_2048',
): Promise<{ readonly PublicKey: Uint8Array; readonly ImportToken: Uint8Array }> {
  return await at.call('GetParametersForImport', { KeyId, WrappingAlgorithm, WrappingKeySpec });
}

/** What a user does: wrap the material, and import it. */
async function importInto(
  KeyId: string,
  material: Uint8Array,
  wrapping: Wrapping,
  spec?: string,
): Promise<void> {
  const { PublicKey, ImportToken } = await parameters(KeyId, wrapping, spec);
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, wrapping, material);
  await at.call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER });
}

/** The key does what its material does outside. */
async function expectMaterial(KeyId: string, spec: string, material: Buffer): Promise<void> {
  const message = randomBytes(40);
  if (spec === 'SYMMETRIC_DEFAULT') {
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.from(message) });
    const blob = Buffer.from(CiphertextBlob);
    // docs/formats.md, "Ciphertexts"
    const aad = Buffer.concat([blob.subarray(0, 53), Buffer.alloc(4)]);
    const decipher = createDecipheriv('aes-256-gcm', material, blob.subarray(53, 65)).setAAD(aad);
    decipher.setAuthTag(blob.subarray(-16));
    const opened = Buffer.concat([decipher.update(blob.subarray(65, -16)), decipher.final()]);
    expect(opened.equals(message)).toBe(true);
  } else if (spec.startsWith('HMAC_')) {
    const MacAlgorithm = `HMAC_SHA_${spec.slice(5)}`;
    const { Mac } = await at.call('GenerateMac', { KeyId, MacAlgorithm, Message: message });
    const hash = `sha${spec.slice(5)}`;
    expect(Buffer.from(Mac)).toEqual(createHmac(hash, material).update(message).digest());
  } else {
    const key = createPrivateKey({ key: material, format: 'der', type: 'pkcs8' });
    const { PublicKey } = await at.call('GetPublicKey', { KeyId });
    const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
    expect(Buffer.from(PublicKey)).toEqual(spki);
    if (MATERIALS[spec]?.[0] !== 'SIGN_VERIFY') return;
    await expectSigning(KeyId, key, message);
  }
}

async function expectSigning(
  KeyId: string,
  key: ReturnType<typeof createPrivateKey>,
  Message: Buffer,
): Promise<void> {
  const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
  const SigningAlgorithm = KeyMetadata.SigningAlgorithms.find((one) => !one.includes('PSS')) ?? '';
  const isEd25519 = SigningAlgorithm.startsWith('ED25519');
  const Signature = sign(isEd25519 ? null : `sha${SigningAlgorithm.slice(-3)}`, Message, key);
  const request = { KeyId, SigningAlgorithm, Message };
  expect(await at.call('Verify', { ...request, Signature })).toMatchObject({
    SignatureValid: true,
  });
  const own = await at.call('Sign', request);
  expect(await at.call('Verify', { ...request, Signature: own.Signature })).toMatchObject({
    SignatureValid: true,
  });
}

const aes = 'RSA_AES_KEY_WRAP_SHA_256';
const isTooLong = (spec: string, wrapping: Wrapping): boolean =>
  wrapping.startsWith('RSAES_') && (spec.startsWith('RSA_') || spec === 'ECC_NIST_P521');

describe('material of its owner works in a key', () => {
  const cases = Object.keys(MATERIALS).flatMap((spec) =>
    WRAPPINGS.map((wrapping) => [spec, wrapping] as const),
  );
  test.each(cases.filter(([spec, wrapping]) => !isTooLong(spec, wrapping)))(
    '%s under %s',
    async (spec, wrapping) => {
      const KeyId = await emptyKey(spec);
      await importInto(KeyId, materialOf(spec), wrapping);
      await expectMaterial(KeyId, spec, materialOf(spec));
    },
  );

  test.each(['HMAC_224', 'HMAC_256', 'HMAC_384', 'HMAC_512'])(
    '%s of up to 128 bytes',
    async (spec) => {
      for (const material of [randomBytes(65), randomBytes(128)]) {
        const KeyId = await emptyKey(spec);
        await importInto(KeyId, material, 'RSAES_OAEP_SHA_256');
        await expectMaterial(KeyId, spec, material);
      }
    },
  );

  test.each(cases.filter(([spec, wrapping]) => isTooLong(spec, wrapping)))(
    '%s is too long for %s and RSA_2048',
    async (spec, WrappingAlgorithm) => {
      const KeyId = await emptyKey(spec);
      const request = { KeyId, WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' };
      expect(await at.refused('GetParametersForImport', request)).toMatch(/^ValidationException/);
    },
  );

  test.each(['RSA_3072', 'RSA_4096'])(
    'P-521 under RSAES and %s',
    async (spec) => {
      const KeyId = await emptyKey('ECC_NIST_P521');
      await importInto(KeyId, materialOf('ECC_NIST_P521'), 'RSAES_OAEP_SHA_256', spec);
      await expectMaterial(KeyId, 'ECC_NIST_P521', materialOf('ECC_NIST_P521'));
    },
    30_000,
  );
});

describe('wrong material is refused with one answer, and changes nothing', () => {
  /** A private key on P-256 whose embedded public point is another one. */
  function foreignPoint(isOnCurve: boolean): Buffer {
    const [own, other] = [ec('prime256v1')(), ec('prime256v1')()];
    // the point ends the encoding (RFC 5915)
    const wrong = Buffer.concat([own.subarray(0, -64), other.subarray(-64)]);
    if (!isOnCurve) wrong[wrong.length - 1] = (wrong.at(-1) ?? 0) ^ 1;
    return wrong;
  }
  /** An RSA key with the private exponent and primes of one and the modulus of another. */
  function mixedRsa(): Buffer {
    const jwks = [rsa(2_048)(), rsa(2_048, 1)()].map((der) =>
      createPrivateKey({ key: der, format: 'der', type: 'pkcs8' }).export({ format: 'jwk' }),
    );
    const key = { ...jwks[0], n: jwks[1]?.n };
    return createPrivateKey({ key, format: 'jwk' }).export({ format: 'der', type: 'pkcs8' });
  }

  test.each<[string, string, Wrapping, () => Buffer]>([
    ['a short key', 'SYMMETRIC_DEFAULT', 'RSAES_OAEP_SHA_256', () => randomBytes(16)],
    ['a long key', 'SYMMETRIC_DEFAULT', aes, () => randomBytes(33)],
    ['a short secret', 'HMAC_384', 'RSAES_OAEP_SHA_1', () => randomBytes(47)],
    ['a long secret', 'HMAC_512', 'RSAES_OAEP_SHA_1', () => randomBytes(129)],
    ['no bytes', 'SYMMETRIC_DEFAULT', 'RSAES_OAEP_SHA_256', () => Buffer.alloc(0)],
    ['a key on another curve', 'ECC_NIST_P256', aes, ec('secp384r1')],
    ['a key on a curve as long', 'ECC_NIST_P256', aes, ec('secp256k1')],
    ['a pair of another type', 'RSA_2048', aes, ec('prime256v1')],
    ['an RSA key of another length', 'RSA_3072', aes, rsa(2_048)],
    ['bytes that are no private key', 'ECC_NIST_P256', aes, () => randomBytes(138)],
    ['a cut private key', 'RSA_2048', aes, () => rsa(2_048)().subarray(0, -9)],
    ['a point off the curve', 'ECC_NIST_P256', aes, () => foreignPoint(false)],
    ['the point of another key', 'ECC_NIST_P256', aes, () => foreignPoint(true)],
    ['the modulus of another key', 'RSA_2048', aes, mixedRsa],
  ])('%s for %s', async (_, spec, wrapping, make) => {
    const KeyId = await emptyKey(spec);
    const { PublicKey, ImportToken } = await parameters(KeyId, wrapping);
    const EncryptedKeyMaterial = wrapMaterial(PublicKey, wrapping, make());
    const request = { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', request)).toBe('InvalidCiphertextException: ');
    await importInto(KeyId, materialOf(spec), wrapping);
  });

  test.each<[string, Wrapping, (blob: Buffer) => Buffer]>([
    ['altered in its RSA part', aes, (blob) => flipped(blob, 100)],
    ['altered in its AES part', aes, (blob) => flipped(blob, 260)],
    ['cut', aes, (blob) => blob.subarray(0, -8)],
    ['cut within a block', aes, (blob) => blob.subarray(0, -1)],
    ['beyond the modulus', 'RSAES_OAEP_SHA_256', (blob) => Buffer.alloc(blob.length, 0xff)],
    ['of zeros', 'RSAES_OAEP_SHA_256', (blob) => Buffer.alloc(blob.length)],
    ['under another algorithm', 'RSAES_OAEP_SHA_1', (blob) => blob],
  ])('a blob %s', async (_, wrapping, change) => {
    const KeyId = await emptyKey('SYMMETRIC_DEFAULT');
    const { PublicKey, ImportToken } = await parameters(KeyId, wrapping);
    const used = wrapping === 'RSAES_OAEP_SHA_1' ? 'RSAES_OAEP_SHA_256' : wrapping;
    const EncryptedKeyMaterial = change(wrapMaterial(PublicKey, used, randomBytes(32)));
    const request = { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', request)).toBe('InvalidCiphertextException: ');
  });
});

test('only symmetric keys with material have a rotation status and import details', async () => {
  const unsupported = /^UnsupportedOperationException: .* origin is EXTERNAL/;
  const KeyId = await emptyKey('SYMMETRIC_DEFAULT');
  expect(await at.refused('GetKeyRotationStatus', { KeyId })).toMatch(unsupported);
  await importInto(KeyId, randomBytes(32), aes);
  expect((await at.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled).toBe(false);
  const mac = { KeyId: await emptyKey('HMAC_256'), IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  await importInto(mac.KeyId, randomBytes(32), aes);
  expect(await at.refused('GetKeyRotationStatus', { KeyId: mac.KeyId })).toMatch(unsupported);
  expect((await at.call('ListKeyRotations', mac)).Rotations[0]).not.toHaveProperty('ImportState');
});

test('a year of civil time: rotations, an expiry, a deletion', async () => {
  const start = at.time.civil;
  const day = (count: number): number => (start + count * 86_400_000) / 1_000;
  const material = randomBytes(32);
  const mortal = await emptyKey('SYMMETRIC_DEFAULT');
  const { PublicKey, ImportToken } = await parameters(mortal, aes);
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, aes, material);
  const request = { KeyId: mortal, ImportToken, EncryptedKeyMaterial, ValidTo: day(100) };
  await at.call('ImportKeyMaterial', request);
  const { KeyId: rotating } = await at.createKey();
  await at.call('EnableKeyRotation', { KeyId: rotating, RotationPeriodInDays: 90 });
  const { KeyId: doomed } = await at.createKey();
  const sealed = await Promise.all(
    [mortal, rotating].map((KeyId) => at.call('Encrypt', { KeyId, Plaintext: randomBytes(9) })),
  );
  const keys = async (): Promise<number> => {
    const [hsm] = await cluster.cluster.status();
    return hsm?.keys ?? expect.unreachable();
  };
  const changes: string[] = [];
  let before = '';
  for (let days = 0; days <= 365; days += 5) {
    at.time.civil = start + days * 86_400_000;
    if (days === 200) await at.call('ScheduleKeyDeletion', { KeyId: doomed });
    await at.kms.jobs.run();
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: mortal });
    const { Rotations } = await at.call('ListKeyRotations', { KeyId: rotating });
    const isThere = await at.call('DescribeKey', { KeyId: doomed }).then(
      ({ KeyMetadata: { KeyState } }) => KeyState,
      () => 'gone',
    );
    const now = `${KeyMetadata.KeyState}, ${Rotations.length}, ${isThere}`;
    if (now !== before) changes.push(`${days}: ${now}`);
    before = now;
  }
  expect(changes).toEqual([
    '0: Enabled, 0, Enabled',
    '90: Enabled, 1, Enabled',
    '100: PendingImport, 1, Enabled',
    '180: PendingImport, 2, Enabled',
    '200: PendingImport, 2, PendingDeletion',
    '230: PendingImport, 2, gone',
    '270: PendingImport, 3, gone',
    '360: PendingImport, 4, gone',
  ]);
  const held = await keys();
  await importInto(mortal, material, aes);
  for (const { CiphertextBlob } of sealed) await at.call('Decrypt', { CiphertextBlob });
  // the material and a new wrapping key
  await expect.poll(keys).toBe(held + 2);
}, 60_000);

function flipped(bytes: Buffer, place: number): Buffer {
  bytes[place] = (bytes[place] ?? 0) ^ 1;
  return bytes;
}
