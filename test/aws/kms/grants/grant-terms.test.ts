import { describe, expect, test } from 'vitest';
import {
  getConstraintContext,
  readGrantPrincipal,
  readTerms,
  requireGrantable,
} from '../../../../src/aws/kms/grants/grant-terms.js';
import type { StoredKey } from '../../../../src/aws/kms/records/records.js';
import type { KmsParams } from '../../../../src/protocol/aws/kms.js';
import {
  GRANT_OPERATIONS,
  type GrantOperation,
  type KeySpec,
  type KeyUsage,
} from '../../../../src/protocol/aws/kms-fields.js';

type Given = KmsParams<'CreateGrant'>;

const ALICE = 'arn:aws:iam::111122223333:user/alice';
const TABLE = 'arn:aws:dynamodb:eu-central-1:111122223333:table/Services';
const base: Given = { KeyId: 'key', GranteePrincipal: ALICE, Operations: ['Decrypt'] };
const service: Given = {
  KeyId: 'key',
  GranteeServicePrincipal: 'dynamodb.amazonaws.com',
  RetiringServicePrincipal: 'dynamodb.eu-central-1.amazonaws.com',
  Operations: ['Decrypt'],
  Constraints: { SourceArn: TABLE },
};
const { RetiringServicePrincipal: _, ...notRetirable } = service;
const pair: [string, string] = ['a', 'b'];
const pairs = (count: number, value = 'v'): Map<string, string> =>
  new Map(Array.from({ length: count }, (__, n) => [`k${n}`, value]));

describe('the grant terms in a request', () => {
  test('are parsed with the operations deduplicated and in a fixed order', () => {
    expect(
      readTerms({
        ...base,
        Name: 'n',
        Operations: ['DescribeKey', 'Encrypt', 'Decrypt', 'Encrypt'],
        RetiringPrincipal: 'arn:aws:iam::111122223333:role/a/Admin',
        Constraints: { EncryptionContextEquals: new Map([['a', 'b']]) },
      }),
    ).toEqual({
      name: 'n',
      grantee: ALICE,
      retiring: 'arn:aws:iam::111122223333:role/a/Admin',
      operations: ['Decrypt', 'Encrypt', 'DescribeKey'],
      constraints: { equals: [['a', 'b']] },
    });
    expect(readTerms(service)).toEqual({
      granteeService: 'dynamodb.amazonaws.com',
      retiringService: 'dynamodb.eu-central-1.amazonaws.com',
      operations: ['Decrypt'],
      constraints: { sourceArn: TABLE },
    });
  });

  test('may reach their size limits', () => {
    const EncryptionContextSubset = pairs(8, 'v'.repeat(384));
    expect(readTerms({ ...base, Constraints: { EncryptionContextSubset } })).toBeDefined();
  });

  test('treat a constraint without pairs, as Terraform sends it, as no constraint', () => {
    const empty = new Map<string, string>();
    const read = (equals: Map<string, string>, subset: Map<string, string>): unknown =>
      readTerms({
        ...base,
        Constraints: { EncryptionContextEquals: equals, EncryptionContextSubset: subset },
      }).constraints;
    const one = new Map([pair]);
    expect(read(one, empty)).toEqual({ equals: [pair] });
    expect(read(empty, one)).toEqual({ subset: [pair] });
    expect(read(empty, empty)).toEqual({});
  });

  test.each<[string, Given, string]>([
    ['no grantee', { KeyId: 'key', Operations: ['Decrypt'] }, 'You must specify either Grantee'],
    ['two grantees', { ...service, ...base, Constraints: { SourceArn: TABLE } }, 'You must spec'],
    [
      'two retiring principals',
      { ...base, RetiringPrincipal: ALICE, RetiringServicePrincipal: 's3.amazonaws.com' },
      'You can specify either RetiringPrincipal',
    ],
    [
      'a service grantee without a source ARN',
      { ...service, Constraints: {} },
      'A grant with a Grantee',
    ],
    [
      'a service grantee without a retiring principal',
      notRetirable,
      'A grant with a GranteeServicePrincipal',
    ],
    [
      'an invalid service',
      { ...service, GranteeServicePrincipal: 'dynamodb' },
      'dynamodb is not a valid service principal.',
    ],
    ['no operation', { ...base, Operations: [] }, 'Grants must contain at least one operation.'],
    [
      'CreateGrant alone',
      { ...base, Operations: ['CreateGrant', 'CreateGrant'] },
      'Grants must not contain only the CreateGrant operation.',
    ],
    [
      'two constraints',
      {
        ...base,
        Constraints: { EncryptionContextEquals: pairs(1), EncryptionContextSubset: pairs(1) },
      },
      'More than one constraint supplied',
    ],
    [
      'nine pairs',
      { ...base, Constraints: { EncryptionContextEquals: pairs(9) } },
      'A grant constraint can have at most 8 encryption context pairs.',
    ],
    [
      'a value that is too long',
      { ...base, Constraints: { EncryptionContextSubset: pairs(1, 'v'.repeat(385)) } },
      'An encryption context value in a grant constraint can have at most 384 characters.',
    ],
  ])('are refused for %s', (__, given, message) => {
    expect(() => readTerms(given)).toThrow(
      expect.objectContaining({
        code: 'ValidationException',
        message: expect.stringContaining(message) as string,
      }),
    );
  });

  test.each([
    'alice',
    '111122223333',
    'rds.us-east-1.example.com',
    'arn:aws:iam::111122223333:group/all',
    'arn:aws:iam::111122223333:user/',
    'arn:aws:s3:::bucket',
    'AROAEXAMPLEEXAMPLE',
  ])('cannot have %s as a principal', (arn) => {
    const refusal = expect.objectContaining({
      code: 'InvalidArnException',
      message: `ARN does not refer to a valid principal: ${arn}`,
    }) as Error;
    expect(() => readTerms({ ...base, GranteePrincipal: arn })).toThrow(refusal);
    expect(() => readTerms({ ...base, RetiringPrincipal: arn })).toThrow(refusal);
  });

  test.each([
    'arn:aws:iam::111122223333:root',
    'arn:aws:iam::111122223333:user/a/b',
    'arn:aws:iam::111122223333:role/aws-service-role/autoscaling.amazonaws.com/AutoScaling',
    'arn:aws:sts::111122223333:assumed-role/Deploy/session',
    'arn:aws:sts::111122223333:federated-user/Bob',
    'rds.us-east-1.amazonaws.com',
  ])('can have %s as a principal', (arn) => expect(readGrantPrincipal(arn)).toBe(arn));
});

/**
 * AWS's table of grant operations (developer guide). Every key also supports CreateGrant,
 * DescribeKey and RetireGrant.
 */
const POSSIBLE: [KeySpec, KeyUsage, string][] = [
  [
    'SYMMETRIC_DEFAULT',
    'ENCRYPT_DECRYPT',
    'Decrypt Encrypt GenerateDataKey GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext ' +
      'GenerateDataKeyWithoutPlaintext ReEncryptFrom ReEncryptTo',
  ],
  ['RSA_2048', 'ENCRYPT_DECRYPT', 'Decrypt Encrypt GetPublicKey ReEncryptFrom ReEncryptTo'],
  ['RSA_4096', 'SIGN_VERIFY', 'GetPublicKey Sign Verify'],
  ['ECC_NIST_P256', 'SIGN_VERIFY', 'GetPublicKey Sign Verify'],
  ['ECC_NIST_P256', 'KEY_AGREEMENT', 'DeriveSharedSecret GetPublicKey'],
  ['HMAC_256', 'GENERATE_VERIFY_MAC', 'GenerateMac VerifyMac'],
  ['ML_DSA_44', 'SIGN_VERIFY', 'GetPublicKey Sign Verify'],
  ['ML_KEM_768', 'ENCAPSULATE_DECAPSULATE', 'Decapsulate Encapsulate GetPublicKey'],
];

describe('a key can have grants', () => {
  const arn = 'arn:aws:kms:eu-central-1:111122223333:key/k';
  const fakeKey = (spec: KeySpec, usage: KeyUsage): StoredKey =>
    ({ arn, spec, usage }) as StoredKey;

  test.each(POSSIBLE)('%s, %s: for %s', (spec, usage, names) => {
    const key = fakeKey(spec, usage);
    const possible = [...names.split(' '), 'CreateGrant', 'DescribeKey', 'RetireGrant'];
    const isRefused = (operation: GrantOperation): boolean => {
      try {
        requireGrantable(key, { grantee: ALICE, operations: [operation], constraints: {} });
        return false;
      } catch (error) {
        expect(error).toMatchObject({
          code: 'ValidationException',
          message: expect.stringMatching(
            `^Operations \\[${operation}\\] are not .* usage ${usage}\\. Valid`,
          ) as string,
        });
        return true;
      }
    };
    expect(GRANT_OPERATIONS.filter((operation) => !isRefused(operation)).toSorted()).toEqual(
      possible.toSorted(),
    );
  });

  test('with an encryption context constraint only if the key supports an encryption context', () => {
    const terms = { grantee: ALICE, operations: ['DescribeKey'] as const };
    const [hmac, symmetric] = [
      fakeKey('HMAC_256', 'GENERATE_VERIFY_MAC'),
      fakeKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT'),
    ];
    for (const constraints of [{ equals: [pair] }, { subset: [pair] }]) {
      expect(() => requireGrantable(hmac, { ...terms, constraints })).toThrow(
        expect.objectContaining({ code: 'ValidationException' }),
      );
      requireGrantable(symmetric, { ...terms, constraints });
    }
    requireGrantable(hmac, { ...terms, constraints: { sourceArn: TABLE } });
  });
});

test('the encryption context of a grant is that of its constraint', () => {
  const terms = { grantee: ALICE, operations: ['Decrypt'] as const };
  const equals = [pair];
  expect(getConstraintContext({ ...terms, constraints: { equals } })).toEqual(new Map(equals));
  expect(getConstraintContext({ ...terms, constraints: { subset: equals } })).toEqual(
    new Map(equals),
  );
  expect(getConstraintContext({ ...terms, constraints: {} })).toBeUndefined();
});
