// What a caller of the AWS endpoint gets, where that differs from Keyspan's own interfaces.
import { describe, expect, test } from 'vitest';
import { getAwsMessage } from '../../../src/core/errors/aws-message.js';
import type { KeyspanError } from '../../../src/core/errors.js';
import type { VaultDirectory } from '../../../src/core/vault.js';
import {
  ACCOUNT,
  ALICE,
  KmsFixture,
  newCall,
  REGION,
  ROOT,
} from '../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../support/kms/kms-on-hsm.js';

type Fixture = KmsFixture<VaultDirectory>;

const ABSENT = '00000000-0000-4000-8000-000000000000';
const GRANT = { GranteePrincipal: ALICE.principal.arn, Operations: ['Decrypt'] };
const bytes = (): Uint8Array => Buffer.from('some data');

const send = (at: Fixture, action: string, params: object, door = 'aws') =>
  at.kms.perform(action, params, 'cbor', ROOT, newCall(), door);

const refuse = (at: Fixture, action: string, params: object): Promise<string> =>
  send(at, action, params).then(
    () => 'not refused',
    (error: KeyspanError) => `${error.code}: ${getAwsMessage(error)}`,
  );

let onHsm: Fixture;
useKmsOnHsm(({ at }) => {
  onHsm = at;
});

test("only the AWS endpoint sends the fields that AWS's model lacks", async () => {
  const at = onHsm;
  const { KeyId } = await at.createKey();
  const signer = await at.createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const hmac = await at.createKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  await at.call('CreateAlias', { AliasName: 'alias/signer', TargetKeyId: signer.KeyId });
  const signing = { KeyId: signer.KeyId, Message: bytes(), SigningAlgorithm: 'ECDSA_SHA_256' };
  const mac = { KeyId: hmac.KeyId, Message: bytes(), MacAlgorithm: 'HMAC_SHA_256' };
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: bytes() });
  const [{ Signature }, { Mac }] = [
    await at.call('Sign', signing),
    await at.call('GenerateMac', mac),
  ];
  const origin = { KeyOrigin: 'AWS_KMS' };
  const RetiringPrincipal = ROOT.principal.arn;
  const cases: [string, object, object][] = [
    ['Encrypt', { KeyId, Plaintext: bytes() }, {}],
    ['Decrypt', { CiphertextBlob }, origin],
    [
      'ReEncrypt',
      { CiphertextBlob, DestinationKeyId: KeyId },
      { SourceKeyOrigin: 'AWS_KMS', DestinationKeyOrigin: 'AWS_KMS' },
    ],
    ['GenerateDataKey', { KeyId, NumberOfBytes: 8 }, origin],
    ['GenerateDataKeyWithoutPlaintext', { KeyId, NumberOfBytes: 8 }, origin],
    ['GenerateDataKeyPair', { KeyId, KeyPairSpec: 'ECC_NIST_P256' }, origin],
    ['GenerateDataKeyPairWithoutPlaintext', { KeyId, KeyPairSpec: 'ECC_NIST_P256' }, origin],
    ['Sign', signing, origin],
    ['Verify', { ...signing, Signature }, origin],
    ['GenerateMac', mac, origin],
    ['VerifyMac', { ...mac, Mac }, origin],
    ['GetPublicKey', { KeyId: 'alias/signer' }, origin],
    ['CreateGrant', { KeyId, ...GRANT, RetiringPrincipal }, origin],
    ['ListGrants', { KeyId }, { GrantCount: 2 }],
    ['ListRetirableGrants', { RetiringPrincipal, Limit: 1 }, { GrantCount: 1 }],
    ['ListAliases', { KeyId: signer.KeyId }, { AliasCount: 1 }],
  ];
  for (const [action, params, expected] of cases) {
    const own = await send(at, action, params, 'ws');
    const fields = Object.entries(await send(at, action, params));
    const added = Object.fromEntries(fields.filter(([name]) => !(name in own)));
    expect([action, added]).toEqual([action, expected]);
  }
});

describe("AWS's words", () => {
  const inRegion = `arn:aws:kms:${REGION}`;
  const Marker = 'never issued';
  test.each<[string, object, string | RegExp]>([
    [
      'DescribeKey',
      { KeyId: `${inRegion}:${ACCOUNT}` },
      `NotFoundException: Invalid arn ${inRegion}:${ACCOUNT}`,
    ],
    [
      'DescribeKey',
      { KeyId: `arn:aws:kms::${ACCOUNT}:key/${ABSENT}` },
      /^NotFoundException: Invalid arn arn:/,
    ],
    [
      'DescribeKey',
      { KeyId: 'arn:aws:kms:us-east-2:me:key/' },
      /^NotFoundException: Invalid arn us-east-2$/,
    ],
    [
      'DisableKey',
      { KeyId: `${inRegion}:me:key/${ABSENT}` },
      /^AccessDeniedException: .* on this resource/,
    ],
    ['DisableKey', { KeyId: '' }, /^ValidationException: 2 .*\^\\p\{ASCII\}\+\$; .* equal to 1$/],
    ['ListKeys', { Marker }, /^InvalidMarkerException: $/],
    ['ListKeyRotations', { Marker }, /^InvalidMarkerException: $/],
    ['ListResourceTags', { Marker }, 'InvalidMarkerException: Invalid NextMarker: never issued'],
    ['ListAliases', { Marker }, 'not refused'],
    ['RevokeGrant', { GrantId: 'mine' }, /^InvalidGrantIdException: $/],
    ['RetireGrant', { KeyId: undefined, GrantToken: 'mine' }, /^InvalidGrantTokenException: $/],
    [
      'CreateKey',
      { KeyUsage: 'ALL' },
      '[SIGN_VERIFY, ENCRYPT_DECRYPT, GENERATE_VERIFY_MAC, KEY_AGREEMENT]',
    ],
    [
      'Decrypt',
      { EncryptionAlgorithm: 'AES' },
      '[RSAES_OAEP_SHA_1, RSAES_OAEP_SHA_256, SM2PKE, SYMMETRIC_DEFAULT]',
    ],
    ['GenerateDataKey', { KeySpec: 'AES_192' }, /set: \[RSA_2048, .*, ML_DSA_87\]$/],
    [
      'GenerateDataKeyPair',
      { KeyPairSpec: 'SM2' },
      'DataKeyPairSpec SM2 is not supported in this Region',
    ],
    [
      'UpdateCustomKeyStore',
      { CustomKeyStoreId: 'cks-1', NewCustomKeyStoreName: 'Büro' },
      'pattern: [ -~]+',
    ],
  ])('%s with %j', async (action, params, expected) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    expect(await refuse(at, action, { KeyId, ...params })).toMatch(expected);
  });

  test('the audit record has the valid values, where AWS lists others', async () => {
    await using at = await KmsFixture.open();
    await refuse(at, 'GenerateDataKey', { KeyId: ABSENT, KeySpec: 'AES_192' });
    expect(JSON.stringify((await at.auditLines()).at(-1))).toContain('[AES_256, AES_128]');
  });
});

test.each([
  ['Decrypt', 'KeyId', 'EncryptionContext'],
  ['ReEncrypt', 'SourceKeyId', 'SourceEncryptionContext'],
])('%s names what is wrong about a missing key or an empty value', async (action, key, context) => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: bytes() });
  const attempt = (params: object): Promise<string> =>
    refuse(at, action, { CiphertextBlob, DestinationKeyId: KeyId, ...params });
  expect(await attempt({ [key]: ABSENT })).toMatch(/^IncorrectKeyException: The key ID in the/);
  expect(await attempt({ [key]: ABSENT, CiphertextBlob: bytes() })).toMatch(/^NotFoundException/);
  expect(await attempt({ [context]: { a: '' } })).toBe(
    'ValidationException: Invalid EncryptionContext',
  );
  expect(await attempt({ [context]: { a: 'b' } })).toBe('InvalidCiphertextException: ');
});
