// What a caller of AWS's API is told, where recordings of AWS show the code and the message.
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import type { KeyspanError } from '../../../../src/core/errors.js';
import { getAwsMessage } from '../../../../src/core/errors/aws-message.js';
import type { KmsAction } from '../../../../src/protocol/aws/kms.js';
import { emptyKey, FOREVER, importInto, wrapped } from '../../../support/kms/imported-key.js';
import { ACCOUNT, KmsFixture, newCall, REGION, ROOT } from '../../../support/kms/kms-fixture.js';

function ask(at: KmsFixture, action: KmsAction, params: object): Promise<string> {
  return at.kms.perform(action, params, 'cbor', ROOT, newCall(), 'test').then(
    () => 'done',
    (error: KeyspanError) => `${error.code}: ${getAwsMessage(error)}`,
  );
}

const ADMIN = {
  Effect: 'Allow',
  Principal: { AWS: ROOT.principal.arn },
  Action: 'kms:*',
  Resource: '*',
};
const policy = (...Statement: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });
const naming = (AWS: string): string => policy(ADMIN, { ...ADMIN, Principal: { AWS } });
const MALFORMED = 'MalformedPolicyDocumentException: ';
const INVALID_ARN = 'InvalidArnException: An ARN in the specified key policy is invalid.';

/** An indented policy that KMS counts as this long. */
function policyOfSize(size: number): string {
  const withSid = (Sid: string): string => policy({ ...ADMIN, Sid });
  const counted = withSid('').replace(ROOT.principal.arn, ACCOUNT).length;
  return JSON.stringify(JSON.parse(withSid('s'.repeat(size - counted))), undefined, 8);
}

test.each([
  ['is not JSON', '{"Version"', MALFORMED],
  ['has no statement', policy(), MALFORMED],
  ['has an unknown operator', policy({ ...ADMIN, Condition: { Is: { a: 'b' } } }), MALFORMED],
  [
    'lacks Resource',
    policy({ ...ADMIN, Resource: undefined }),
    `${MALFORMED}Missing required field Resource`,
  ],
  ['names no session', naming(`arn:aws:sts::${ACCOUNT}:assumed-role/app`), INVALID_ARN],
  ['names an empty session', naming(`arn:aws:sts::${ACCOUNT}:assumed-role/app/`), INVALID_ARN],
  ['has the largest size', policyOfSize(32_768), 'done'],
  ['has the most white space', policy(ADMIN).padEnd(131_072), 'done'],
  [
    'is too large',
    policyOfSize(32_769),
    'LimitExceededException: Keys support only policies up to 32768 characters long in this ' +
      'region. The supplied policy was 32769 characters long.',
  ],
])('every action answers alike to a key policy that %s', async (_, Policy, answer) => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey({ MultiRegion: true });
  expect(await ask(at, 'CreateKey', { Policy })).toBe(answer);
  expect(await ask(at, 'PutKeyPolicy', { KeyId, Policy })).toBe(answer);
  expect(await ask(at, 'ReplicateKey', { KeyId, Policy, ReplicaRegion: 'us-east-1' })).toBe(answer);
});

const CustomKeyStoreId = 'cks-0123456789abcdef0';
const SIGNING = { KeyUsage: 'SIGN_VERIFY' };
const INVALID = 'ValidationException: ';

test.each<[KmsAction, object, string]>([
  ['CreateKey', { Origin: 'AWS_CLOUDHSM' }, `${INVALID}Please specify Custom Key Store ID`],
  [
    'CreateKey',
    { Origin: 'EXTERNAL_KEY_STORE' },
    `${INVALID}An XksKeyId is required to create a KMS key in an external key store.`,
  ],
  [
    'CreateKey',
    { Origin: 'EXTERNAL', KeySpec: 'ML_DSA_87', ...SIGNING },
    `${INVALID}KeySpec ML_DSA_87 is not supported for Origin EXTERNAL`,
  ],
  [
    'CreateKey',
    { KeySpec: 'SM2', ...SIGNING },
    'UnsupportedOperationException: KeySpec SM2 is not supported in this Region',
  ],
  ['DeleteCustomKeyStore', { CustomKeyStoreId }, 'CustomKeyStoreNotFoundException: '],
  ['DescribeCustomKeyStores', { CustomKeyStoreId, CustomKeyStoreName: 'one' }, INVALID],
  [
    'ReplicateKey',
    { KeyId: `mrk-${'0'.repeat(32)}`, ReplicaRegion: 'eu-moon-1' },
    `${INVALID}Region eu-moon-1 is not a valid Region or multi-Region keys are not supported in ` +
      'Region eu-moon-1.',
  ],
])('%s refuses %j', async (action, params, answer) => {
  await using at = await KmsFixture.open();
  expect(await ask(at, action, params)).toBe(answer);
});

const RESERVED =
  'NotAuthorizedException: The alias name for a customer managed CMK cannot begin with alias/aws/.';

test.each<[KmsAction, object, string]>([
  ['GetPublicKey', {}, 'UnsupportedOperationException: '],
  ['GetKeyPolicy', { PolicyName: 'second' }, `${INVALID}Invalid policy name`],
  [
    'GenerateDataKeyPair',
    { KeyPairSpec: 'SM2' },
    'UnsupportedOperationException: DataKeyPairSpec SM2 is not supported in this Region',
  ],
  [
    'ReplicateKey',
    { ReplicaRegion: REGION },
    `${INVALID}${REGION} cannot have a replica because it contains the primary.`,
  ],
])('%s refuses a symmetric key with %j', async (action, params, answer) => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey({ MultiRegion: true });
  expect(await ask(at, action, { KeyId, ...params })).toBe(answer);
});

test.each(['aws', 'AWS', 'aWs'])(
  'the prefix alias/%s/ is refused once the target is found',
  async (word) => {
    await using at = await KmsFixture.open();
    const create = (TargetKeyId: string): Promise<string> =>
      ask(at, 'CreateAlias', { AliasName: `alias/${word}/app`, TargetKeyId });
    expect(await create((await at.createKey()).KeyId)).toBe(RESERVED);
    expect(await create(crypto.randomUUID())).toMatch(/^NotFoundException/);
  },
);

test('a stored alias with the reserved prefix in capitals can be used, moved and deleted', async () => {
  await using at = await KmsFixture.open();
  const AliasName = 'alias/AWS/app';
  const id = crypto.randomUUID() as never;
  const seed = { id, account: ACCOUNT, region: REGION, materials: [], grants: [], params: {} };
  await at.kms.seeder.seedKey({ ...seed, aliases: [AliasName] }, newCall());
  const { KeyId: TargetKeyId } = await at.createKey();
  expect(await ask(at, 'DescribeKey', { KeyId: AliasName })).toBe('done');
  expect(await ask(at, 'UpdateAlias', { AliasName, TargetKeyId })).toBe('done');
  expect(await ask(at, 'DeleteAlias', { AliasName })).toBe('done');
});

test('an import of the wrong material names the id that was expected', async () => {
  await using at = await KmsFixture.open();
  const { KeyId, Arn } = await emptyKey(at);
  const material = randomBytes(32);
  await importInto(at, KeyId, material);
  const id = (await at.call('DescribeKey', { KeyId })).KeyMetadata.CurrentKeyMaterialId;
  const same = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
  const other = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
  const put = (params: object): Promise<string> => ask(at, 'ImportKeyMaterial', params);
  const code = 'IncorrectKeyMaterialException';
  const unexpected = `${code}: Imported key material does not have the expected identifier`;
  const KeyMaterialId = 'f'.repeat(64);

  expect(await put(other)).toBe(`${unexpected} (${id}).`);
  expect(await put({ ...same, KeyMaterialId })).toBe(`${unexpected} (${KeyMaterialId}).`);
  expect(await put({ ...same, ImportType: 'NEW_KEY_MATERIAL' })).toBe(
    `${code}: Key material (id: ${id}) being imported as NEW_KEY_MATERIAL is already associated ` +
      `with KMS key ${Arn}.`,
  );
  expect(await put({ ...same, ImportToken: randomBytes(9) })).toBe('InvalidImportTokenException: ');
});
