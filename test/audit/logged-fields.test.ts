import { expect, test } from 'vitest';
import { selectLoggedFields } from '../../src/audit/logged-fields.js';
import { getDeclaration } from '../../src/aws/kms/action-table.js';
import { KMS_ACTIONS, type KmsAction } from '../../src/protocol/aws/kms.js';
import { CLOUDHSM_REQUESTS } from '../support/aws/declared-actions.js';

const shown = (members: Record<string, unknown>, action?: KmsAction): unknown =>
  JSON.parse(JSON.stringify(selectLoggedFields(members, action && getDeclaration(action))));

/** Fields that audit records must not contain: binary data and secrets. */
const SECRET = new Set([
  'AttestationDocument',
  'Ciphertext',
  'CiphertextBlob',
  'EncryptedKeyMaterial',
  'GrantToken',
  'GrantTokens',
  'ImportToken',
  'KeyStorePassword',
  'Mac',
  'Message',
  'Plaintext',
  'PublicKey',
  'Recipient',
  'SharedSecretCiphertextBlob',
  'Signature',
  'XksProxyAuthenticationCredential',
]);

test('each field of each action is either logged or a known secret', () => {
  const kms = (Object.keys(KMS_ACTIONS) as KmsAction[]).map((action) => ({
    request: KMS_ACTIONS[action],
    logs: getDeclaration(action).logs ?? [],
  }));
  const cloudHsm = Object.values(CLOUDHSM_REQUESTS).map((request) => ({ request, logs: [] }));
  const wrong = [...kms, ...cloudHsm].flatMap(({ request, logs }) =>
    Object.keys(request).filter(
      (name) => (selectLoggedFields({ [name]: 'x' }, { logs }) !== null) === SECRET.has(name),
    ),
  );
  expect(wrong).toEqual([]);
});

test('fields have their CloudTrail names', () => {
  const context = new Map([
    ['Department', 'Engineering'],
    ['quo"ted', 'é\n'],
  ]);
  // "Logging AWS KMS API calls with AWS CloudTrail", GenerateDataKey
  expect(shown({ KeyId: '1234', KeySpec: 'AES_256', EncryptionContext: context })).toEqual({
    keyId: '1234',
    keySpec: 'AES_256',
    encryptionContext: { Department: 'Engineering', 'quo"ted': 'é\n' },
  });
  expect(shown({})).toBe(null);
  expect(shown({ Plaintext: Buffer.of(1), GrantTokens: ['t'], New: 'member' })).toBe(null);
});

test('the defaults of omitted fields are logged, as in AWS', () => {
  expect(shown({ CiphertextBlob: Buffer.of(1) }, 'Decrypt')).toEqual({
    encryptionAlgorithm: 'SYMMETRIC_DEFAULT',
  });
  const given = { KeyId: 'k', EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' };
  expect(shown(given, 'Encrypt')).toEqual({
    keyId: 'k',
    encryptionAlgorithm: 'RSAES_OAEP_SHA_256',
  });
  expect(shown({ Description: 'd' }, 'CreateKey')).toEqual({
    description: 'd',
    origin: 'AWS_KMS',
    bypassPolicyLockoutSafetyCheck: false,
    keySpec: 'SYMMETRIC_DEFAULT',
    customerMasterKeySpec: 'SYMMETRIC_DEFAULT',
    keyUsage: 'ENCRYPT_DECRYPT',
  });
});

test.each(['KeySpec', 'CustomerMasterKeySpec'])('%s is logged under both names', (name) => {
  expect(shown({ [name]: 'ECC_NIST_P256' }, 'CreateKey')).toMatchObject({
    keySpec: 'ECC_NIST_P256',
    customerMasterKeySpec: 'ECC_NIST_P256',
  });
});

test('nested fields are renamed, dates are formatted, and secrets are omitted', () => {
  const at = (text: string): number => Date.parse(text) / 1_000;
  expect(
    selectLoggedFields(
      {
        KeyMetadata: {
          AWSAccountId: '111122223333',
          CreationDate: at('2022-08-10T22:38:27Z'),
          Enabled: false,
          EncryptionAlgorithms: ['SYMMETRIC_DEFAULT'],
          CustomKeyStoreId: undefined,
        },
        DeletionDate: at('2021-04-12T00:08:05.900Z'),
        Tags: [{ TagKey: 'Team', TagValue: 'a' }],
        AccessKey: { AccessKeyId: 'AKIA', SecretAccessKey: 'secret' },
        User: { CreateDate: new Date('2014-03-25T21:19:18Z') },
        Cluster: { ClusterId: 'cluster-1', PreCoPassword: 'password' },
      },
      { logs: ['KeyMetadata', 'DeletionDate'] },
    ),
  ).toEqual({
    keyMetadata: {
      aWSAccountId: '111122223333',
      creationDate: '2022-08-10T22:38:27Z',
      enabled: false,
      encryptionAlgorithms: ['SYMMETRIC_DEFAULT'],
    },
    deletionDate: '2021-04-12T00:08:05Z',
    tags: [{ tagKey: 'Team', tagValue: 'a' }],
    accessKey: { accessKeyId: 'AKIA' },
    user: { createDate: '2014-03-25T21:19:18Z' },
    cluster: { clusterId: 'cluster-1' },
  });
});

test('an encryption context may have the key __proto__', () => {
  const logged = selectLoggedFields({ EncryptionContext: new Map([['__proto__', 'x']]) });
  expect(JSON.stringify(logged)).toBe('{"encryptionContext":{"__proto__":"x"}}');
});
