// Tests every kind of key on a real HSM. OpenSSL checks the results independently.
import { ed25519ph } from '@noble/curves/ed25519.js';
import {
  constants,
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  publicEncrypt,
  randomBytes,
  verify as verifies,
  type KeyObject,
} from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import type { VaultDirectory } from '../../../src/core/vault.js';
import { KEY_SPECS, KEY_USAGES, SIGNING_ALGORITHMS } from '../../../src/protocol/aws/kms-fields.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { FOREVER } from '../../support/kms/imported-key.js';
import type { KmsFixture } from '../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../support/kms/kms-on-hsm.js';
import { wrapMaterial } from '../../support/kms/wrapped-material.js';
import { sample } from '../../support/sample.js';

let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at } = made));

/** Large RSA keys take seconds to generate, so only large-keys.slow.test.ts does that. */
async function createKey(KeySpec: string, KeyUsage: string): Promise<string> {
  const isLarge = ['RSA_3072', 'RSA_4096'].includes(KeySpec);
  if (!isLarge) return (await at.createKey({ KeySpec, KeyUsage })).KeyId;
  const { KeyId } = await at.createKey({ KeySpec, KeyUsage, Origin: 'EXTERNAL' });
  const WrappingAlgorithm = 'RSA_AES_KEY_WRAP_SHA_256';
  const wrapping = { KeyId, WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await at.call('GetParametersForImport', wrapping);
  const { privateKey } = rsaPair(Number(KeySpec.slice(4)));
  const material = privateKey.export({ format: 'der', type: 'pkcs8' });
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, WrappingAlgorithm, material);
  await at.call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER });
  return KeyId;
}

const made = new Map<string, Promise<string>>();
/** Returns a key of this kind. Tests share these keys. */
const getSharedKey = (KeySpec: string, KeyUsage: string): Promise<string> => {
  const name = `${KeySpec} ${KeyUsage}`;
  const known = made.get(name) ?? createKey(KeySpec, KeyUsage);
  made.set(name, known);
  return known;
};

async function fetchPublicKey(KeyId: string): Promise<KeyObject> {
  const { PublicKey } = await at.call('GetPublicKey', { KeyId });
  return createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
}

const RSA = ['RSA_2048', 'RSA_3072', 'RSA_4096'];
const RSA_SIGNATURES = ['PKCS1_V1_5', 'PSS'].flatMap((padding) =>
  [256, 384, 512].map((bits) => `RSASSA_${padding}_SHA_${bits}`),
);

/** The signing algorithms of each spec (KMS developer guide, "Asymmetric key specs"). */
const SIGNING: Readonly<Record<string, readonly string[]>> = {
  RSA_2048: RSA_SIGNATURES,
  RSA_3072: RSA_SIGNATURES,
  RSA_4096: RSA_SIGNATURES,
  ECC_NIST_P256: ['ECDSA_SHA_256'],
  ECC_NIST_P384: ['ECDSA_SHA_384'],
  ECC_NIST_P521: ['ECDSA_SHA_512'],
  ECC_SECG_P256K1: ['ECDSA_SHA_256'],
  ECC_NIST_EDWARDS25519: ['ED25519_PH_SHA_512', 'ED25519_SHA_512'],
};
const signatures = Object.entries(SIGNING).flatMap(([spec, algorithms]) =>
  algorithms.map((algorithm) => [spec, algorithm] as const),
);

/** Verifies the signature of a message with OpenSSL or noble. */
function isSigned(
  key: KeyObject,
  algorithm: string,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (algorithm === 'ED25519_PH_SHA_512') {
    const point = extractPublicKeyBits(key.export({ format: 'der', type: 'spki' }));
    return ed25519ph.verify(signature, message, point);
  }
  if (algorithm === 'ED25519_SHA_512') return verifies(null, message, key, signature);
  const hash = `sha${algorithm.slice(-3)}`;
  if (!algorithm.startsWith('RSASSA_PSS')) return verifies(hash, message, key, signature);
  const padding = constants.RSA_PKCS1_PSS_PADDING;
  const saltLength = constants.RSA_PSS_SALTLEN_DIGEST;
  return verifies(hash, message, { key, padding, saltLength }, signature);
}

const getHashName = (algorithm: string): string => `sha${algorithm.slice(-3)}`;
const digest = (algorithm: string, message: Uint8Array): Buffer =>
  createHash(getHashName(algorithm)).update(message).digest();

describe('signs and verifies', () => {
  test.each(signatures)('%s with %s', async (spec, SigningAlgorithm) => {
    const KeyId = await getSharedKey(spec, 'SIGN_VERIFY');
    const key = await fetchPublicKey(KeyId);
    const message = randomBytes(4_096);
    const isPh = SigningAlgorithm === 'ED25519_PH_SHA_512';
    const hashed = digest(SigningAlgorithm, message);
    // KMS hashes the digest once more for Ed25519ph
    const requests: [object, Uint8Array][] = [
      ...(isPh ? [] : [[{ Message: message }, message] as [object, Uint8Array]]),
      ...(SigningAlgorithm === 'ED25519_SHA_512'
        ? []
        : [
            [{ Message: hashed, MessageType: 'DIGEST' }, isPh ? hashed : message] as [
              object,
              Uint8Array,
            ],
          ]),
    ];
    for (const [params, signed] of requests) {
      const request = { KeyId, SigningAlgorithm, ...params };
      const { Signature } = await at.call('Sign', request);
      expect(isSigned(key, SigningAlgorithm, signed, Signature)).toBe(true);
      const verified = await at.call('Verify', { ...request, Signature });
      expect(verified).toMatchObject({ SignatureValid: true, SigningAlgorithm });
      const wrong = Buffer.from(Signature);
      wrong[wrong.length - 1] = (wrong.at(-1) ?? 0) ^ 1;
      for (const bad of [wrong, wrong.subarray(1), Buffer.of(1)]) {
        expect(await at.refused('Verify', { ...request, Signature: bad })).toBe(
          'KMSInvalidSignatureException: ',
        );
      }
    }
  });

  test.each(signatures)(
    '%s with %s refuses a digest of the wrong length',
    async (spec, algorithm) => {
      const KeyId = await getSharedKey(spec, 'SIGN_VERIFY');
      const request = { KeyId, SigningAlgorithm: algorithm, Message: randomBytes(33) };
      const refused = await at.refused('Sign', { ...request, MessageType: 'DIGEST' });
      expect(refused).toBe(
        algorithm === 'ED25519_SHA_512'
          ? `ValidationException: Message type DIGEST is incompatible with algorithm ${algorithm}.`
          : `ValidationException: Digest is invalid length for algorithm ${algorithm}.`,
      );
      expect(await at.refused('Sign', { ...request, MessageType: 'EXTERNAL_MU' })).toMatch(
        /^ValidationException: Message type EXTERNAL_MU is incompatible/,
      );
    },
  );

  test.each(Object.entries(SIGNING))('%s accepts only its own algorithms', async (spec, own) => {
    const KeyId = await getSharedKey(spec, 'SIGN_VERIFY');
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata.SigningAlgorithms).toEqual([...own].sort());
    for (const SigningAlgorithm of SIGNING_ALGORITHMS.filter((one) => !own.includes(one))) {
      const request = { KeyId, SigningAlgorithm, Message: Buffer.from('x') };
      expect(await at.refused('Sign', request)).toBe(
        `InvalidKeyUsageException: Algorithm ${SigningAlgorithm} ` +
          `is incompatible with key spec ${spec}.`,
      );
    }
  });
});

const OAEP = { RSAES_OAEP_SHA_1: ['sha1', 20], RSAES_OAEP_SHA_256: ['sha256', 32] } as const;
const ciphers = sample(RSA, 2).flatMap((spec) =>
  Object.entries(OAEP).map(([algorithm, [hash, bytes]]) => [spec, algorithm, hash, bytes] as const),
);

describe('encrypts and decrypts', () => {
  test.each(ciphers)('%s with %s', async (spec, EncryptionAlgorithm, oaepHash, bytes) => {
    const KeyId = await getSharedKey(spec, 'ENCRYPT_DECRYPT');
    const modulus = Number(spec.slice(4)) / 8;
    const most = modulus - 2 * bytes - 2;
    const plaintext = randomBytes(most);
    const request = { KeyId, EncryptionAlgorithm };
    const { CiphertextBlob } = await at.call('Encrypt', {
      ...request,
      Plaintext: Buffer.from(plaintext),
    });
    expect(CiphertextBlob).toHaveLength(modulus);
    const opened = await at.call('Decrypt', { ...request, CiphertextBlob });
    expect(Buffer.from(opened.Plaintext)).toEqual(plaintext);
    expect(opened).not.toHaveProperty('KeyMaterialId');
    // a ciphertext that OpenSSL created with the public key
    const key = await fetchPublicKey(KeyId);
    const foreign = publicEncrypt(
      { key, oaepHash, padding: constants.RSA_PKCS1_OAEP_PADDING },
      plaintext,
    );
    const read = await at.call('Decrypt', { ...request, CiphertextBlob: foreign });
    expect(Buffer.from(read.Plaintext)).toEqual(plaintext);
    expect(await at.refused('Encrypt', { ...request, Plaintext: randomBytes(most + 1) })).toBe(
      `ValidationException: Algorithm ${EncryptionAlgorithm} and key spec ${spec} ` +
        `cannot encrypt data larger than ${most} bytes.`,
    );
  });

  test('but refuses an RSA ciphertext that is damaged, too long or not below the modulus', async () => {
    const KeyId = await getSharedKey('RSA_2048', 'ENCRYPT_DECRYPT');
    const EncryptionAlgorithm = 'RSAES_OAEP_SHA_256';
    const request = { KeyId, EncryptionAlgorithm };
    const blobs = [randomBytes(256).fill(0, 0, 1), randomBytes(255), Buffer.alloc(256, 0xff)];
    for (const CiphertextBlob of blobs) {
      expect(await at.refused('Decrypt', { ...request, CiphertextBlob })).toBe(
        'InvalidCiphertextException: ',
      );
    }
    const EncryptionContext = { a: 'b' };
    expect(
      await at.refused('Encrypt', { ...request, Plaintext: Buffer.of(1), EncryptionContext }),
    ).toMatch(/^ValidationException: /);
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Buffer.of(1) })).toBe(
      'InvalidKeyUsageException: ' +
        'Algorithm SYMMETRIC_DEFAULT is incompatible with key spec RSA_2048.',
    );
  });

  test('from each kind of key to every other kind', async () => {
    const keys = [
      [await getSharedKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT'), 'SYMMETRIC_DEFAULT'],
      [await getSharedKey('RSA_2048', 'ENCRYPT_DECRYPT'), 'RSAES_OAEP_SHA_256'],
      [await getSharedKey('RSA_3072', 'ENCRYPT_DECRYPT'), 'RSAES_OAEP_SHA_1'],
    ] as const;
    const plaintext = randomBytes(100);
    for (const [from, SourceEncryptionAlgorithm] of keys) {
      const { CiphertextBlob } = await at.call('Encrypt', {
        KeyId: from,
        EncryptionAlgorithm: SourceEncryptionAlgorithm,
        Plaintext: Buffer.from(plaintext),
      });
      for (const [to, DestinationEncryptionAlgorithm] of keys) {
        const moved = await at.call('ReEncrypt', {
          CiphertextBlob,
          SourceKeyId: from,
          SourceEncryptionAlgorithm,
          DestinationKeyId: to,
          DestinationEncryptionAlgorithm,
        });
        const opened = await at.call('Decrypt', {
          CiphertextBlob: moved.CiphertextBlob,
          KeyId: to,
          EncryptionAlgorithm: DestinationEncryptionAlgorithm,
        });
        expect(Buffer.from(opened.Plaintext)).toEqual(plaintext);
      }
    }
  });

  test('but reports a plaintext that is too long for the destination key', async () => {
    const [from, to] = [
      await getSharedKey('RSA_3072', 'ENCRYPT_DECRYPT'),
      await getSharedKey('RSA_2048', 'ENCRYPT_DECRYPT'),
    ];
    const algorithm = 'RSAES_OAEP_SHA_256';
    const { CiphertextBlob } = await at.call('Encrypt', {
      KeyId: from,
      EncryptionAlgorithm: algorithm,
      Plaintext: randomBytes(191),
    });
    const request = {
      CiphertextBlob,
      SourceKeyId: from,
      SourceEncryptionAlgorithm: algorithm,
      DestinationKeyId: to,
      DestinationEncryptionAlgorithm: algorithm,
    };
    expect(await at.refused('ReEncrypt', request)).toMatch(/cannot encrypt data larger than 190/);
  });
});

describe('generates and verifies MACs', () => {
  test.each([224, 256, 384, 512])('HMAC_%i', async (bits) => {
    const KeyId = await getSharedKey(`HMAC_${bits}`, 'GENERATE_VERIFY_MAC');
    const request = { KeyId, MacAlgorithm: `HMAC_SHA_${bits}`, Message: randomBytes(4_096) };
    const { Mac } = await at.call('GenerateMac', request);
    expect(Mac).toHaveLength(bits / 8);
    expect(await at.call('VerifyMac', { ...request, Mac })).toMatchObject({ MacValid: true });
    const wrong = Buffer.from(Mac);
    wrong[0] = (wrong[0] ?? 0) ^ 1;
    for (const bad of [wrong, Mac.subarray(1)]) {
      expect(await at.refused('VerifyMac', { ...request, Mac: bad })).toBe(
        'KMSInvalidMacException: ',
      );
    }
    const other = bits === 256 ? 384 : 256;
    expect(await at.refused('GenerateMac', { ...request, MacAlgorithm: `HMAC_SHA_${other}` })).toBe(
      `InvalidKeyUsageException: Algorithm HMAC_SHA_${other} ` +
        `is incompatible with key spec HMAC_${bits}.`,
    );
  });
});

describe('agrees on a secret', () => {
  const curves = { P256: 'prime256v1', P384: 'secp384r1', P521: 'secp521r1' };
  const other = (namedCurve: string): { privateKey: KeyObject; publicKey: KeyObject } =>
    generateKeyPairSync('ec', { namedCurve });
  test.each([
    ['ECC_NIST_P256', 150],
    ['ECC_NIST_P384', 194],
    ['ECC_NIST_P521', 250],
    ['ECC_SECG_P256K1', 144],
  ])('a private key of %s has its curve and its public point', async (KeyPairSpec, length) => {
    const KeyId = await getSharedKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
    const pair = await at.call('GenerateDataKeyPair', { KeyId, KeyPairSpec });
    expect(pair.PrivateKeyPlaintext).toHaveLength(length);
    const key = Buffer.from(pair.PrivateKeyPlaintext);
    expect(key.subarray(-64)).toEqual(Buffer.from(pair.PublicKey).subarray(-64));
  });

  const exportDer = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'spki' });

  test.each(Object.entries(curves))('with ECC_NIST_%s', async (name, namedCurve) => {
    const KeyId = await getSharedKey(`ECC_NIST_${name}`, 'KEY_AGREEMENT');
    const peer = other(namedCurve);
    const request = { KeyId, KeyAgreementAlgorithm: 'ECDH', PublicKey: exportDer(peer.publicKey) };
    const answer = await at.call('DeriveSharedSecret', request);
    const expected = diffieHellman({
      privateKey: peer.privateKey,
      publicKey: await fetchPublicKey(KeyId),
    });
    expect(Buffer.from(answer.SharedSecret)).toEqual(expected);
    expect(answer).toMatchObject({ KeyAgreementAlgorithm: 'ECDH', KeyOrigin: 'AWS_KMS' });
  });

  test('only with a point on its curve', async () => {
    const KeyId = await getSharedKey('ECC_NIST_P256', 'KEY_AGREEMENT');
    const good = exportDer(other('prime256v1').publicKey);
    const off = Buffer.from(good);
    off[off.length - 1] = (off.at(-1) ?? 0) ^ 1;
    for (const PublicKey of [off, exportDer(other('secp384r1').publicKey), Buffer.from('x')]) {
      const request = { KeyId, KeyAgreementAlgorithm: 'ECDH', PublicKey };
      expect(await at.refused('DeriveSharedSecret', request)).toBe('ValidationException: ');
    }
  });
});

describe('generates data key pairs', () => {
  test.each([...sample(RSA, 1), ...Object.keys(SIGNING).filter((spec) => spec.startsWith('ECC'))])(
    '%s',
    async (KeyPairSpec) => {
      const KeyId = await getSharedKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
      const EncryptionContext = { for: KeyPairSpec };
      const pair = await at.call('GenerateDataKeyPair', { KeyId, KeyPairSpec, EncryptionContext });
      const secret = createPrivateKey({
        key: Buffer.from(pair.PrivateKeyPlaintext),
        format: 'der',
        type: 'pkcs8',
      });
      expect(exportDer(createPublicKey(secret))).toEqual(Buffer.from(pair.PublicKey));
      const opened = await at.call('Decrypt', {
        CiphertextBlob: pair.PrivateKeyCiphertextBlob,
        EncryptionContext,
      });
      expect(Buffer.from(opened.Plaintext)).toEqual(Buffer.from(pair.PrivateKeyPlaintext));
      const hidden = await at.call('GenerateDataKeyPairWithoutPlaintext', { KeyId, KeyPairSpec });
      expect(hidden).not.toHaveProperty('PrivateKeyPlaintext');
      expect(Buffer.from(hidden.PublicKey)).not.toEqual(Buffer.from(pair.PublicKey));
    },
  );

  const exportDer = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'spki' });
});

/** The usages of each spec (KMS API, CreateKey). */
const USAGES: Readonly<Record<string, readonly string[]>> = {
  SYMMETRIC_DEFAULT: ['ENCRYPT_DECRYPT'],
  ...Object.fromEntries(RSA.map((spec) => [spec, ['ENCRYPT_DECRYPT', 'SIGN_VERIFY']])),
  ...Object.fromEntries(
    ['P256', 'P384', 'P521'].map((curve) => [
      `ECC_NIST_${curve}`,
      ['SIGN_VERIFY', 'KEY_AGREEMENT'],
    ]),
  ),
  ECC_SECG_P256K1: ['SIGN_VERIFY'],
  ECC_NIST_EDWARDS25519: ['SIGN_VERIFY'],
  ...Object.fromEntries(
    [224, 256, 384, 512].map((bits) => [`HMAC_${bits}`, ['GENERATE_VERIFY_MAC']]),
  ),
  ...Object.fromEntries([44, 65, 87].map((set) => [`ML_DSA_${set}`, ['SIGN_VERIFY']])),
  ...Object.fromEntries(
    [512, 768, 1_024].map((set) => [`ML_KEM_${set}`, ['ENCAPSULATE_DECAPSULATE']]),
  ),
};

test('no key gets a usage that its spec does not allow', async () => {
  for (const [KeySpec, usages] of Object.entries(USAGES)) {
    for (const KeyUsage of KEY_USAGES.filter((usage) => !usages.includes(usage))) {
      expect(await at.refused('CreateKey', { KeySpec, KeyUsage })).toBe(
        `ValidationException: KeyUsage ${KeyUsage} is not compatible with KeySpec ${KeySpec}`,
      );
    }
  }
  expect(Object.keys(USAGES)).toHaveLength(KEY_SPECS.filter((spec) => spec !== 'SM2').length);
});

test('each key supports only the operations of its usage', async () => {
  const Message = Buffer.from('x');
  const requests = {
    ENCRYPT_DECRYPT: ['Encrypt', { Plaintext: Message }],
    SIGN_VERIFY: ['Sign', { Message, SigningAlgorithm: 'ECDSA_SHA_256' }],
    GENERATE_VERIFY_MAC: ['GenerateMac', { Message, MacAlgorithm: 'HMAC_SHA_256' }],
    KEY_AGREEMENT: ['DeriveSharedSecret', { KeyAgreementAlgorithm: 'ECDH', PublicKey: Message }],
    ENCAPSULATE_DECAPSULATE: ['Encapsulate', { EncapsulationAlgorithm: 'ML_KEM' }],
  } as const;
  for (const [spec, usages] of Object.entries(USAGES)) {
    for (const usage of usages) {
      const KeyId = await getSharedKey(spec, usage);
      for (const [needed, [action, params]] of Object.entries(requests)) {
        if (needed === usage) continue;
        expect(await at.refused(action, { KeyId, ...params })).toMatch(
          new RegExp(
            `^InvalidKeyUsageException: arn:.* key usage is ${usage} ` +
              `which is not valid for ${action}\\.$`,
          ),
        );
      }
    }
  }
});

test('with DryRun each action says whether it would succeed', async () => {
  const Message = Buffer.from('x');
  const signed = { Message, SigningAlgorithm: 'ECDSA_SHA_256' };
  const authenticated = { Message, MacAlgorithm: 'HMAC_SHA_256' };
  const peer = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey;
  const PublicKey = peer.export({ format: 'der', type: 'spki' });
  const [curve, pair] = ['ECC_NIST_P256', { KeyPairSpec: 'ECC_NIST_P256' }];
  const signer = { KeyId: await getSharedKey(curve, 'SIGN_VERIFY'), ...signed };
  const authenticator = {
    KeyId: await getSharedKey('HMAC_256', 'GENERATE_VERIFY_MAC'),
    ...authenticated,
  };
  const { Signature } = await at.call('Sign', signer);
  const { Mac } = await at.call('GenerateMac', authenticator);
  const wrong = { Signature: Message, Mac: Message, DryRun: true };
  expect(await at.refused('Verify', { ...signer, ...wrong })).toMatch(/^KMSInvalidSignature/);
  expect(await at.refused('VerifyMac', { ...authenticator, ...wrong })).toMatch(/^KMSInvalidMac/);
  for (const [action, spec, usage, params] of [
    ['Sign', curve, 'SIGN_VERIFY', signed],
    ['Verify', curve, 'SIGN_VERIFY', { ...signed, Signature }],
    ['GenerateMac', 'HMAC_256', 'GENERATE_VERIFY_MAC', authenticated],
    ['VerifyMac', 'HMAC_256', 'GENERATE_VERIFY_MAC', { ...authenticated, Mac }],
    ['DeriveSharedSecret', curve, 'KEY_AGREEMENT', { KeyAgreementAlgorithm: 'ECDH', PublicKey }],
    ['GenerateDataKeyPair', 'SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT', pair],
    ['GenerateDataKeyPairWithoutPlaintext', 'SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT', pair],
  ] as const) {
    const request = { KeyId: await getSharedKey(spec, usage), ...params, DryRun: true };
    expect(await at.refused(action, request)).toMatch(/^DryRunOperationException: /);
  }
});

describe.each([
  ['HMAC_256', 'GENERATE_VERIFY_MAC'],
  ['RSA_2048', 'ENCRYPT_DECRYPT'],
  ['ECC_NIST_P256', 'SIGN_VERIFY'],
  ['ECC_NIST_P256', 'KEY_AGREEMENT'],
  ['ML_DSA_44', 'SIGN_VERIFY'],
])('a key of spec %s for %s', (spec, usage) => {
  test('reports that it is not rotated, and accepts DisableKeyRotation', async () => {
    const KeyId = await getSharedKey(spec, usage);
    await at.call('DisableKeyRotation', { KeyId });
    expect((await at.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled).toBe(false);
  });

  test('is the incorrect key for a symmetric ciphertext', async () => {
    const [KeyId, own] = [
      await getSharedKey(spec, usage),
      await getSharedKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT'),
    ];
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId: own, Plaintext: Buffer.of(1) });
    const moved = { CiphertextBlob, SourceKeyId: KeyId, DestinationKeyId: own };
    expect(await at.refused('Decrypt', { CiphertextBlob, KeyId })).toMatch(/^IncorrectKey/);
    expect(await at.refused('ReEncrypt', moved)).toMatch(/^IncorrectKey/);
  });
});

test('only key pairs have a public key, which is available even while they are disabled', async () => {
  const KeyId = await getSharedKey('ECC_SECG_P256K1', 'SIGN_VERIFY');
  await at.call('DisableKey', { KeyId });
  const answer = await at.call('GetPublicKey', { KeyId });
  expect(answer).toMatchObject({
    KeySpec: 'ECC_SECG_P256K1',
    CustomerMasterKeySpec: 'ECC_SECG_P256K1',
    KeyUsage: 'SIGN_VERIFY',
    SigningAlgorithms: ['ECDSA_SHA_256'],
  });
  const request = { KeyId, SigningAlgorithm: 'ECDSA_SHA_256', Message: Buffer.from('x') };
  expect(await at.refused('Sign', request)).toMatch(/^DisabledException: /);
  await at.call('EnableKey', { KeyId });
  for (const [spec, usage] of [
    ['SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT'],
    ['HMAC_256', 'GENERATE_VERIFY_MAC'],
  ] as const) {
    const refused = await at.refused('GetPublicKey', { KeyId: await getSharedKey(spec, usage) });
    expect(refused).toMatch(/^UnsupportedOperationException: /);
  }
});
