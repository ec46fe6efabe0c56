import { describe, expect, test } from 'vitest';
import {
  cachedPolicy,
  parsePolicy,
  parseSeededPolicy,
} from '../../../src/auth/policies/policy-document.js';
import { refused } from '../../support/refusal.js';

const base = {
  Effect: 'Allow',
  Principal: { AWS: 'arn:aws:iam::111122223333:root' },
  Action: 'kms:*',
  Resource: '*',
};
const policy = (statement: object, rest: object = {}): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ ...base, ...statement }], ...rest });

describe('parsePolicy', () => {
  test('parses the variants that AWS allows', () => {
    const document = parsePolicy(
      JSON.stringify({
        Version: '2012-10-17',
        Id: 'x',
        Statement: {
          Sid: 's',
          Effect: 'Deny',
          NotPrincipal: { AWS: ['111122223333', 'arn:aws:iam::111122223333:user/a/b/alice'] },
          NotAction: ['kms:Encrypt', 'KMS:Decrypt'],
          NotResource: ['arn:aws:kms:*:*:key/*'],
          Condition: { StringEquals: { 'kms:KeySpec': ['a', 'b'] }, Bool: { 'aws:Mfa': true } },
        },
      }),
      'resource',
    );
    const [statement] = document.statements;
    expect(statement).toMatchObject({
      effect: 'Deny',
      sid: 's',
      actions: { texts: ['kms:Encrypt', 'KMS:Decrypt'], negated: true },
      resources: { negated: true },
    });
    expect(statement?.principals?.roots).toContain('arn:aws:iam::111122223333:root');
    expect(statement?.principals?.arns).toContain('arn:aws:iam::111122223333:user/a/b/alice');
    expect([...(statement?.actions.exact ?? [])]).toEqual(['kms:encrypt', 'kms:decrypt']);
    expect(statement?.conditions.map(({ key, values }) => [key, values])).toEqual([
      ['kms:keyspec', ['a', 'b']],
      ['aws:mfa', ['true']],
    ]);
  });

  test('accepts three ways to write the wildcard principal', () => {
    for (const Principal of ['*', { AWS: '*' }, { AWS: ['*'] }]) {
      const [statement] = parsePolicy(policy({ Principal }), 'key').statements;
      expect(statement?.principals?.everyone).toBe(true);
    }
  });

  const KEY = 'arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab';
  test.each([
    { Resource: KEY },
    { Resource: 'arn:aws:kms:*:*:key/*' },
    { Resource: ['*', KEY] },
    { Resource: undefined, NotResource: KEY },
    { Resource: undefined, NotResource: '*' },
  ])('refuses %j in a new key policy, but still evaluates it in a stored one', (statement) => {
    const message = 'The only valid value of the Resource element in a key policy is "*".';
    const refusal: unknown = expect.objectContaining({
      code: 'MalformedPolicyDocumentException',
      message,
    });
    expect(() => parsePolicy(policy(statement), 'key')).toThrow(refusal);
    expect(parsePolicy(policy({ Resource: ['*'] }), 'key').statements).toHaveLength(1);
    expect(cachedPolicy(policy(statement), 'key').statements).toHaveLength(1);
    expect(parseSeededPolicy(policy(statement), 'key').statements).toHaveLength(1);
    expect(parsePolicy(policy(statement), 'resource').statements).toHaveLength(1);
  });

  test.each(['arn:aws:k*:*:*:*', 'arn:aws:km?', 'arn:aws:*', 'arn:*', 'arn:aws', 'arn:aws::a:b:c'])(
    'refuses the ARN %s, which does not name its service',
    (Resource) => {
      const text = policy({ Principal: undefined, Resource: ['*', Resource] });
      expect(() => parsePolicy(text, 'identity')).toThrow(
        /^Resource vendor must be fully qualified and cannot contain regexes\.$/,
      );
      expect(cachedPolicy(text, 'identity').statements).toHaveLength(1);
      expect(parseSeededPolicy(text, 'identity').statements).toHaveLength(1);
    },
  );

  test.each([
    ['text that is not JSON', '{', /Syntax errors/],
    ['JSON that is not an object', '[]', /must be a JSON object/],
    ['no statement', JSON.stringify({ Version: '2012-10-17' }), /JSON object/],
    ['an empty list', JSON.stringify({ Statement: [] }), /must have a statement/],
    ['another version', policy({}, { Version: '2020-01-01' }), /Version/],
    ['an unknown field', policy({}, { Extra: 1 }), /unknown field: Extra/],
    ['an unknown field of a statement', policy({ Actions: 'kms:*' }), /unknown field: Actions/],
    ['an unknown effect', policy({ Effect: 'allow' }), /Effect/],
    ['no action', policy({ Action: undefined }), /either Action or NotAction/],
    ['both Action and NotAction', policy({ NotAction: 'kms:*' }), /either Action or NotAction/],
    ['an action without a service', policy({ Action: 'Encrypt' }), /invalid Action/],
    ['no resource', policy({ Resource: undefined }), /either Resource or NotResource/],
    ['an empty list of actions', policy({ Action: [] }), /empty Action/],
    ['a number as action', policy({ Action: 7 }), /invalid Action/],
    ['no principal', policy({ Principal: undefined }), /either Principal or NotPrincipal/],
    ['a principal without a type', policy({ Principal: {} }), /invalid principals/],
    ['a principal of an unknown type', policy({ Principal: { X: '*' } }), /invalid principals/],
    [
      'a principal that is not an ARN',
      policy({ Principal: { AWS: 'alice' } }),
      /invalid principals/,
    ],
    [
      'a wildcard in a principal',
      policy({ Principal: { AWS: 'arn:aws:iam::111122223333:user/*' } }),
      /invalid principals/,
    ],
    [
      'Allow with NotPrincipal',
      policy({ Principal: undefined, NotPrincipal: { AWS: '111122223333' } }),
      /NotPrincipal must be used with the effect Deny/,
    ],
    [
      'an unknown operator',
      policy({ Condition: { StringMatches: { 'kms:ViaService': 'x' } } }),
      /operator StringMatches is not supported/,
    ],
    [
      'Null with IfExists',
      policy({ Condition: { NullIfExists: { 'kms:ViaService': 'true' } } }),
      /not supported/,
    ],
    [
      'an unterminated variable',
      policy({ Condition: { StringEquals: { 'kms:ViaService': '${aws:username' } } }),
      /operator StringEquals has an invalid value/,
    ],
    [
      'an unterminated variable in a resource',
      policy({ Resource: 'arn:aws:kms:eu-central-1:111122223333:alias/${aws:username' }),
      /invalid policy variable/,
    ],
    [
      'an invalid number',
      policy({ Condition: { NumericLessThan: { 'kms:RotationPeriodInDays': 'ten' } } }),
      /operator NumericLessThan has an invalid value/,
    ],
    ['a null value', policy({ Sid: null }), /^Statement 1 has an invalid Sid/],
    [
      'an invalid date',
      policy({ Sid: 'Until', Condition: { DateLessThan: { 'aws:CurrentTime': '31/01/2030' } } }),
      /In statement 1 \(Until\), aws:CurrentTime needs a date such as 2030-01-31/,
    ],
    [
      'an invalid address range',
      policy({ Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/33' } } }),
      /operator IpAddress has an invalid value/,
    ],
    ['a canonical user', policy({ Principal: { CanonicalUser: '79a59d' } }), /invalid principals/],
    ['an invalid service', policy({ Principal: { Service: 's3' } }), /invalid principals/],
    ['a condition that is a list', policy({ Condition: [] }), /Condition must be a JSON object/],
    [
      'a duplicate operator',
      policy({ Condition: { Bool: { a: true }, 'B-ool': { b: true } } }).replace('B-ool', 'Bool'),
      /^Syntax errors in policy\.$/,
    ],
    [
      'a duplicate field, however it is escaped',
      policy({ Sid: 'a' }).replace('"Sid"', '"Sid":"{\\"",\n"\\u0053id" '),
      /^Syntax errors in policy\.$/,
    ],
    [
      "a condition on the key's tags",
      policy({ Condition: { StringEquals: { 'aws:ResourceTag/team': 'post' } } }),
      /^These condition keys are not permitted in a key policy: aws:ResourceTag, kms:ResourceTag, /,
    ],
    [
      'aliases of the key',
      policy({ Condition: { 'ForAnyValue:StringLike': { 'kms:ResourceAliases': 'alias/a' } } }),
      /^These condition keys are not permitted in a key policy: /,
    ],
  ])('refuses %s', (_, text, expectedMessage) => {
    expect(() => parsePolicy(text, 'key')).toThrow(
      expect.objectContaining({
        code: 'MalformedPolicyDocumentException',
        message: expect.stringMatching(expectedMessage),
      }),
    );
  });

  test('does not treat a name in several objects, or inside a string, as a duplicate', () => {
    const Condition = { Bool: { a: true }, StringEquals: { a: '{"Bool": 1, "Bool": 2}' } };
    const text = JSON.stringify({ Statement: [base, { ...base, Condition }] });
    expect(parsePolicy(text, 'key').statements).toHaveLength(2);
  });

  const nobody = { Principal: undefined };
  /** IAM's own messages */
  test.each<[string, object, string]>([
    ['a principal', {}, 'Policy document should not specify a principal.'],
    ['no action', { ...nobody, Action: undefined }, 'Policy statement must contain actions.'],
    ['no resource', { ...nobody, Resource: undefined }, 'Policy statement must contain resources.'],
    [
      'a key id as its resource',
      { ...nobody, Resource: '1234' },
      'Resource 1234 must be in ARN format or "*".',
    ],
    [
      'an action with too many parts',
      { ...nobody, Action: 'a:b:c' },
      'Actions/Condition can contain only one colon.',
    ],
  ])('an identity policy must not have %s', (_, statement, message) => {
    expect(() => parsePolicy(policy(statement), 'identity')).toThrow(
      expect.objectContaining({ code: 'MalformedPolicyDocumentException', message }),
    );
  });

  test('an identity policy has no principals and no duplicate Sids', () => {
    const { Principal: _, ...may } = base;
    const [first] = parsePolicy(JSON.stringify({ Statement: may }), 'identity').statements;
    expect(first?.principals).toBeUndefined();
    const both = (Sid: string): string =>
      JSON.stringify({ Statement: [1, 2].map(() => ({ ...may, Sid })) });
    expect(() => parsePolicy(both('a'), 'identity')).toThrow(
      /^Statement IDs \(SID\) in a single policy must be unique\.$/,
    );
    expect(parsePolicy(both(''), 'identity').statements).toHaveLength(2);
  });

  test('federated user sessions may be named, but match nobody', () => {
    const AWS = 'arn:aws:sts::111122223333:federated-user/alice';
    const [statement] = parsePolicy(policy({ Principal: { AWS } }), 'key').statements;
    expect(statement?.principals).toMatchObject({ everyone: false, texts: [AWS] });
    expect(statement?.principals?.arns.size).toBe(0);
  });

  test.each([
    { Service: 's3.amazonaws.com' },
    { Service: ['logs.eu-central-1.amazonaws.com', 'ec2.amazonaws.com.cn'] },
    { Federated: 'cognito-identity.amazonaws.com' },
  ])('%j is a well-formed principal', (Principal) => {
    expect(parsePolicy(policy({ Principal }), 'key').statements).toHaveLength(1);
  });

  test('a trust policy has principals and no resource', () => {
    const trust = (statement: object): string =>
      policy({ Action: 'sts:AssumeRole', Resource: undefined, ...statement });
    const [statement] = parsePolicy(trust({}), 'trust').statements;
    expect(statement?.resources.everything).toBe(true);
    expect(() => parsePolicy(trust({ Resource: '*' }), 'trust')).toThrow(/prohibited field/);
    expect(() => parsePolicy(trust({ Principal: undefined }), 'trust')).toThrow(/Principal/);
    const NotPrincipal = { AWS: '111122223333' };
    const negated = trust({ Effect: 'Deny', Principal: undefined, NotPrincipal });
    expect(() => parsePolicy(negated, 'trust')).toThrow(/prohibited field NotPrincipal/);
  });

  test.each(['kms:EncryptionContext:team', 'aws:RequestTag/team'])(
    'refuses ForAllValues on %s, which would match requests without that key',
    (key) => {
      const Condition = { 'ForAllValues:StringEquals': { [key]: 'post' } };
      const expectedMessage =
        'OverlyPermissiveCondition: Using the ForAllValues set operator with a single-valued ' +
        'condition key matches requests without the specified [encryption context or tag] or ' +
        'with an unspecified [encryption context or tag]. To fix, remove ForAllValues.';
      expect(() => parsePolicy(policy({ Condition }), 'key')).toThrow(
        expect.objectContaining({
          code: 'MalformedPolicyDocumentException',
          message: expectedMessage,
        }),
      );
      const identity = policy({ Principal: undefined, Condition });
      expect(parsePolicy(identity, 'identity').statements).toHaveLength(1);
    },
  );

  test('accepts ForAllValues on multivalued keys', () => {
    const Condition = { 'ForAllValues:StringEquals': { 'kms:EncryptionContextKeys': ['team'] } };
    expect(parsePolicy(policy({ Condition }), 'key').statements).toHaveLength(1);
  });
});

test('cachedPolicy returns the same document for the same text, and evicts the oldest', () => {
  const first = cachedPolicy(policy({ Sid: 'first' }), 'key');
  expect(cachedPolicy(policy({ Sid: 'first' }), 'key')).toBe(first);
  for (let n = 0; n < 600; n += 1) cachedPolicy(policy({ Sid: `n${n}` }), 'key');
  expect(cachedPolicy(policy({ Sid: 'first' }), 'key')).not.toBe(first);
});

test('policies that were accepted earlier still parse, despite stricter rules for new ones', () => {
  const old = [
    policy({ Principal: { CanonicalUser: '79a59d' } }),
    policy({ Condition: { NumericLessThan: { 'kms:RotationPeriodInDays': 'ten' } } }),
    policy({ Condition: { 'ForAllValues:StringEquals': { 'kms:EncryptionContext:a': 'b' } } }),
  ];
  for (const text of old) {
    expect(() => parsePolicy(text, 'key')).toThrow(refused('MalformedPolicyDocumentException'));
    expect(cachedPolicy(text, 'key').statements).toHaveLength(1);
  }
});
