import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { FOREVER, WRAPPING } from '../../support/kms/imported-key.js';
import { KmsFixture } from '../../support/kms/kms-fixture.js';
import { wrapMaterial } from '../../support/kms/wrapped-material.js';

const P256 = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' };
const HMAC = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' };

const privateKey = (namedCurve: string, type: 'sec1' | 'pkcs8'): Buffer =>
  generateKeyPairSync('ec', { namedCurve }).privateKey.export({ format: 'der', type });

test("the audit log says why a request failed where AWS's message does not", async () => {
  await using hsms = await ClusterFixture.start(1);
  await using at = await KmsFixture.onHsms(hsms);
  const prepare = async (kind: object, material: Uint8Array): Promise<Record<string, unknown>> => {
    const key = 'KeyId' in kind ? kind : await at.createKey({ ...kind, Origin: 'EXTERNAL' });
    const { KeyId } = key;
    const given = await at.call('GetParametersForImport', { KeyId, ...WRAPPING });
    const wrapped = wrapMaterial(given.PublicKey, WRAPPING.WrappingAlgorithm, material);
    return { KeyId, ImportToken: given.ImportToken, EncryptedKeyMaterial: wrapped, ...FOREVER };
  };
  const good = await prepare({}, randomBytes(32));
  await at.call('ImportKeyMaterial', good);
  const other = await prepare({}, randomBytes(32));
  const imports: [object, RegExp][] = [
    [await prepare(P256, privateKey('P-256', 'sec1')), /not a private key: .* PKCS #8 in DER$/],
    [await prepare(P256, privateKey('secp256k1', 'pkcs8')), /must be .* of spec ECC_NIST_P256/],
    [await prepare({}, randomBytes(16)), /must be 32 bytes$/],
    [await prepare(HMAC, randomBytes(129)), /must be 32 to 128 bytes$/],
    [{ ...good, EncryptedKeyMaterial: Buffer.alloc(256, 1) }, /cannot be decrypted/],
    [{ ...good, EncryptedKeyMaterial: Buffer.alloc(344) }, /^344 bytes cannot be/],
    [{ ...good, ImportToken: other['ImportToken'] }, /belongs to another key/],
    [{ ...good, ImportToken: randomBytes(99) }, /token is damaged/],
    [await prepare({ KeyId: good['KeyId'] }, randomBytes(32)), /given other material before/],
    [{ ...good, ImportType: 'NEW_KEY_MATERIAL' }, /not new to this key/],
  ];
  for (const [request] of imports) await at.refused('ImportKeyMaterial', request);
  const { KeyId } = await at.createKey(P256);
  expect(await at.refused('RotateKeyOnDemand', { KeyId })).toBe('UnsupportedOperationException: ');

  const failures = (await at.auditLines()).filter((line) => line['errorCode']);
  const reasons = [...imports.map(([, reason]) => reason), /ECC_NIST_P256 cannot be rotated/];
  expect(failures.map((line) => line['additionalEventData'])).toMatchObject(
    reasons.map((reason) => ({ reason: expect.stringMatching(reason) as string })),
  );
});

test('the audit log explains mistakes with an RSA key', async () => {
  await using hsms = await ClusterFixture.start(1);
  await using at = await KmsFixture.onHsms(hsms);
  const { KeyId } = await at.createKey({ KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' });
  const [OAEP, foreign] = ['RSAES_OAEP_SHA_256', Buffer.alloc(256, 1)];
  const mistakes = [
    [KeyId, OAEP, foreign, 'another public key or padding'],
    [KeyId, OAEP, foreign.subarray(1), 'this one has 255 bytes'],
    [KeyId, OAEP, Buffer.from(foreign.toString('base64')), 'base64 text'],
    [KeyId, undefined, foreign, 'the encryption algorithm is SYMMETRIC_DEFAULT'],
    [undefined, OAEP, foreign, 'does not name its key. Pass KeyId'],
    [undefined, undefined, foreign, 'has the length of an RSA ciphertext'],
    [undefined, undefined, foreign.subarray(1), 'not a complete Keyspan ciphertext'],
  ] as const;
  for (const [key, algorithm, CiphertextBlob] of mistakes) {
    const decrypt = { KeyId: key, EncryptionAlgorithm: algorithm, CiphertextBlob };
    const from = { SourceKeyId: key, SourceEncryptionAlgorithm: algorithm, CiphertextBlob };
    const to = { DestinationKeyId: KeyId, DestinationEncryptionAlgorithm: OAEP };
    const lacksKey = key === undefined && algorithm === OAEP;
    const error = lacksKey
      ? 'ValidationException: KeyId must not be null'
      : 'InvalidCiphertextException: ';
    expect(await at.refused('Decrypt', decrypt)).toBe(error);
    expect(await at.refused('ReEncrypt', { ...from, ...to })).toBe(error);
  }
  expect(await at.refused('GenerateDataKey', { KeyId, NumberOfBytes: 1 })).toBe(
    'InvalidKeyUsageException: You cannot generate a data key with an asymmetric CMK',
  );

  const failures = (await at.auditLines()).filter((line) => line['errorCode']);
  const reasons = [...mistakes.flatMap(([, , , reason]) => [reason, reason]), 'spec is RSA_2048'];
  expect(failures.map((line) => line['additionalEventData'])).toMatchObject(
    reasons.map((reason) => ({ reason: expect.stringContaining(reason) as string })),
  );
});
