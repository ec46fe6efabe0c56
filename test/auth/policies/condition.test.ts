import { describe, expect, onTestFinished, test } from 'vitest';
import { holds, readCondition } from '../../../src/auth/policies/condition.js';
import { setAwsPartition } from '../../../src/core/arn.js';

const KEY = 'kms:Some';

function evaluated(
  operator: string,
  values: string[],
  given: string[] | undefined,
  { key = KEY, effect = 'Allow' } = {},
): boolean {
  const condition = readCondition(operator, key, values, { variables: true });
  if (!condition) throw new Error(`unknown operator ${operator}`);
  const context = new Map([
    ['aws:username', ['alice']],
    ['aws:tagkeys', ['a']],
    ['aws:securetransport', ['True']],
  ]);
  if (given) context.set(key.toLowerCase(), given);
  else context.delete(key.toLowerCase());
  return holds(condition, context, effect);
}

const ROLE = 'arn:aws:iam::111122223333:role/a';
type Row = [string, string[], string[] | undefined, boolean];

/** IAM JSON policy elements: condition operators, a table for each type. */
const TYPES: Readonly<Record<string, Row[]>> = {
  String: [
    ['StringEquals', ['a', 'b'], ['b'], true],
    ['StringEquals', ['a'], ['A'], false],
    ['StringEquals', [''], [''], true],
    ['StringEqualsIfExists', ['a'], [''], false],
    ['StringEquals', ['a*'], ['ab'], false],
    ['StringEquals', ['${aws:username}'], ['alice'], true],
    ['StringEquals', ['${aws:userid}'], ['alice'], false],
    ['StringNotEquals', ['a', 'b'], ['c'], true],
    ['StringNotEquals', ['a', 'b'], ['b'], false],
    ['StringNotEquals', ['${aws:username}'], ['alice'], false],
    ['StringEqualsIgnoreCase', ['a'], ['A'], true],
    ['StringEqualsIgnoreCase', ['${aws:username}'], ['ALICE'], true],
    ['StringEqualsIgnoreCase', ['a'], ['b'], false],
    ['StringNotEqualsIgnoreCase', ['a'], ['A'], false],
    ['StringNotEqualsIgnoreCase', ['a'], ['b'], true],
    ['StringLike', ['a*'], ['abc'], true],
    ['StringLike', ['a?c'], ['abc'], true],
    ['StringLike', ['a*'], ['bc'], false],
    ['StringLike', ['a*'], ['Abc'], false],
    ['StringLike', ['${aws:username}/*'], ['alice/x'], true],
    ['StringNotLike', ['a*'], ['abc'], false],
    ['StringNotLike', ['a*'], ['bc'], true],
  ],
  Numeric: [
    ['NumericEquals', ['10'], ['1e1'], true],
    ['NumericEquals', ['10'], ['11'], false],
    ['NumericNotEquals', ['10'], ['11'], true],
    ['NumericNotEquals', ['10'], ['10.0'], false],
    ['NumericLessThan', ['10'], ['9'], true],
    ['NumericLessThan', ['10'], ['10'], false],
    ['NumericLessThan', ['-1.5'], ['-2'], true],
    ['NumericLessThanEquals', ['10'], ['10'], true],
    ['NumericLessThanEquals', ['10'], ['11'], false],
    ['NumericGreaterThan', ['10'], ['11'], true],
    ['NumericGreaterThan', ['10'], ['10'], false],
    ['NumericGreaterThanEquals', ['10'], ['9'], false],
    ['NumericGreaterThanEquals', ['10'], ['10'], true],
    ['NumericLessThan', ['10'], [''], false],
    ['NumericLessThan', ['10'], ['0x1'], false],
    ['NumericNotEquals', ['10'], ['ten'], true],
    // these two are the same number in floating point
    ['NumericEquals', ['9007199254740993'], ['9007199254740992'], false],
    ['NumericLessThan', ['9007199254740993'], ['9007199254740992'], true],
  ],
  Date: [
    ['DateEquals', ['2026-11-30T00:00:00Z'], ['2026-11-30T01:00:00+01:00'], true],
    ['DateEquals', ['2026-11-30'], ['2026-11-30T00:00:00Z'], true],
    ['DateEquals', ['1796947200'], ['2026-12-10T16:00:00.5Z'], false],
    ['DateEquals', ['1796947200'], ['2026-12-11T00:00:00Z'], true],
    ['DateNotEquals', ['2026'], ['2026-01-01T00:00Z'], false],
    ['DateNotEquals', ['2026'], ['2026-02'], true],
    ['DateLessThan', ['2026-11-30T00:00:00Z'], ['2026-11-29T23:59:59.999Z'], true],
    ['DateLessThan', ['2026-11-30T00:00:00Z'], ['2026-11-30T00:00:00Z'], false],
    ['DateLessThanEquals', ['2026-11-30T00:00:00Z'], ['2026-11-30T00:00:00Z'], true],
    ['DateLessThanEquals', ['2026-11-30T00:00:00Z'], ['2026-11-30T00:00:01Z'], false],
    ['DateGreaterThan', ['2026-11-30T00:00:00Z'], ['1796947200'], true],
    ['DateGreaterThan', ['2026-11-30T00:00:00Z'], ['2026-11-30T00:00:00Z'], false],
    ['DateGreaterThanEquals', ['2026-11-30T00:00:00Z'], ['2026-11-30T00:00:00Z'], true],
    ['DateGreaterThanEquals', ['2026-11-30T00:00:00Z'], ['2026'], false],
    ['DateGreaterThan', ['2026-11-30T00:00:00Z'], ['tomorrow'], false],
    ['DateEquals', ['2026-11-30T08:00:00Z'], ['2026-11-30T08:00:00'], true],
  ],
  Bool: [
    ['Bool', ['true'], ['true'], true],
    ['Bool', ['True'], ['true'], true],
    ['Bool', ['false'], ['true'], false],
    ['Bool', ['true'], ['yes'], false],
    ['Bool', ['false'], ['yes'], true],
    ['Bool', ['${aws:SecureTransport}'], ['true'], true],
    ['Bool', ['${aws:SecureTransport}'], ['false'], false],
    // neither the variable's value nor the request's value is a Boolean
    ['Bool', ['${aws:username}'], ['alice'], false],
  ],
  Binary: [
    ['BinaryEquals', ['QmluYXJ5VmFsdWVJbkJhc2U2NA=='], ['QmluYXJ5VmFsdWVJbkJhc2U2NA=='], true],
    ['BinaryEquals', ['QmluYXJ5VmFsdWVJbkJhc2U2NA=='], ['QmluYXJ5'], false],
    ['BinaryEquals', ['QmluYXJ5'], ['no base64!'], false],
    // the same byte in two spellings
    ['BinaryEquals', ['YQ=='], ['YR=='], false],
  ],
  IP: [
    ['IpAddress', ['203.0.113.0/24', '2001:db8::/32'], ['203.0.113.7'], true],
    ['IpAddress', ['203.0.113.0/24', '2001:db8::/32'], ['2001:db8::1'], true],
    ['IpAddress', ['203.0.113.0/24', '2001:db8::/32'], ['192.0.2.1'], false],
    ['NotIpAddress', ['203.0.113.0/24'], ['192.0.2.1'], true],
    ['NotIpAddress', ['203.0.113.0/24'], ['203.0.113.7'], false],
    ['NotIpAddress', ['203.0.113.0/24'], ['::ffff:203.0.113.7'], false],
    ['NotIpAddress', ['203.0.113.0/24'], ['no address'], false],
  ],
  ARN: [
    ['ArnEquals', ['arn:aws:iam::*:role/*'], [ROLE], true],
    ['ArnEquals', ['arn:aws:iam::*:user/*'], [ROLE], false],
    ['ArnLike', ['arn:aws:iam::*:role/*'], [ROLE], true],
    ['ArnLike', ['arn:aws:iam::*:role/${aws:username}'], [ROLE], false],
    ['ArnLike', ['arn:*'], [ROLE], false],
    ['ArnNotEquals', ['arn:aws:iam::*:role/*'], [ROLE.replace('role', 'user')], true],
    ['ArnNotEquals', ['arn:aws:iam::*:role/*'], [ROLE], false],
    ['ArnNotLike', ['arn:aws:iam::*:role/*'], [ROLE], false],
    ['ArnNotLike', ['arn:aws:iam::*:role/b'], [ROLE], true],
    ['ArnNotLike', ['arn:aws:iam::*:role/b'], ['no ARN'], false],
  ],
  Null: [
    ['Null', ['true'], undefined, true],
    ['Null', ['true'], ['a'], false],
    ['Null', ['false'], ['a'], true],
    ['Null', ['false'], undefined, false],
    // a key without values counts as absent
    ['Null', ['false'], [], false],
    ['Null', ['true', 'false'], undefined, true],
    ['Null', ['true', 'false'], ['a'], true],
  ],
};

/** IAM JSON policy elements: single-valued vs. multivalued context keys. */
const SETS: Row[] = [
  ['ForAnyValue:StringEquals', ['a', 'b'], ['x', 'b'], true],
  ['ForAnyValue:StringEquals', ['a', 'b'], ['x'], false],
  ['ForAnyValue:StringEquals', ['a'], undefined, false],
  ['ForAnyValue:StringEquals', ['a'], [], false],
  ['ForAnyValue:StringEqualsIfExists', ['a'], undefined, true],
  ['ForAnyValue:StringNotEquals', ['a'], ['a', 'x'], true],
  ['ForAnyValue:StringNotEquals', ['a'], ['a'], false],
  ['ForAnyValue:StringNotEquals', ['a'], undefined, false],
  ['ForAllValues:StringEquals', ['a', 'b'], ['a', 'b'], true],
  ['ForAllValues:StringEquals', ['a', 'b'], ['a', 'x'], false],
  ['ForAllValues:StringEquals', ['a'], undefined, true],
  ['ForAllValues:StringEquals', ['a'], [], true],
  ['ForAllValues:StringNotLike', ['a*'], ['b', 'ab'], false],
  ['ForAllValues:StringNotLike', ['a*'], ['b', 'c'], true],
  ['ForAllValues:StringLikeIfExists', ['a*'], ['ab', 'ac'], true],
  ['ForAllValues:NumericLessThan', ['10'], ['1', '10'], false],
  ['ForAnyValue:IpAddress', ['10.0.0.0/8'], ['192.0.2.1', '10.1.2.3'], true],
  // an empty string is a value like any other
  ['ForAllValues:StringEquals', ['a'], [''], false],
  ['ForAnyValue:StringNotEquals', ['a'], [''], true],
  ['ForAnyValue:StringEquals', [''], [''], true],
  ['ForAllValues:StringEquals', ['a'], ['', ''], false],
  ['StringNotEquals', ['a'], [''], true],
  // tags that differ only in case give a single-valued key two values
  ['StringEquals', ['a'], ['x', 'a'], true],
  ['StringNotEquals', ['a'], ['x', 'a'], false],
];

/**
 * IAM user guide, "Policy variables with no value": such a variable matches nothing. `aws:userid`
 * has no value here, and `aws:TagKeys` cannot be used as a variable.
 */
describe.each(['${aws:userid}', '${aws:TagKeys}'])('%s as a value', (none) => {
  test.each<[string, string[], boolean]>([
    ['StringNotEquals', [none], true],
    ['StringNotEqualsIgnoreCase', [none], true],
    ['StringNotLike', [`${none}*`], true],
    ['StringNotEqualsIfExists', [none], true],
    ['StringNotEquals', ['a', none], false],
    ['ForAllValues:StringNotLike', [`${none}*`], true],
    ['StringEquals', [none], false],
    ['StringEqualsIgnoreCase', [none], false],
    ['StringLike', [`${none}*`], false],
    ['Bool', [none], false],
    ['StringEqualsIfExists', [none], false],
    ['ForAllValues:StringEquals', [none], false],
    ['ForAnyValue:StringEquals', [none], false],
    ['StringEquals', ['a', none], true],
    ['StringEquals', ["${aws:userid, 'a'}"], true],
    ['StringNotEquals', ["${aws:TagKeys, 'a'}"], true],
  ])('%s %j with the value a: %s', (operator, values, expected) => {
    expect(evaluated(operator, values, ['a'])).toBe(expected);
  });

  test.each([
    ['ArnLike', false],
    ['ArnNotEquals', true],
    ['ArnNotLike', true],
    ['ForAnyValue:ArnNotLike', true],
  ])('%s with an ARN: %s', (operator, expected) => {
    expect(evaluated(operator, [none], [ROLE])).toBe(expected);
  });
});

const POSITIVE: Readonly<Record<string, string>> = {
  StringEquals: 'a',
  StringEqualsIgnoreCase: 'a',
  StringLike: 'a',
  NumericEquals: '1',
  NumericLessThan: '1',
  NumericLessThanEquals: '1',
  NumericGreaterThan: '1',
  NumericGreaterThanEquals: '1',
  DateEquals: '2026',
  DateLessThan: '2026',
  DateLessThanEquals: '2026',
  DateGreaterThan: '2026',
  DateGreaterThanEquals: '2026',
  Bool: 'true',
  BinaryEquals: 'YQ==',
  IpAddress: '10.0.0.0/8',
  ArnEquals: ROLE,
  ArnLike: ROLE,
};
const NEGATED: Readonly<Record<string, string>> = {
  StringNotEquals: 'a',
  StringNotEqualsIgnoreCase: 'a',
  StringNotLike: 'a',
  NumericNotEquals: '1',
  DateNotEquals: '2026',
  NotIpAddress: '10.0.0.0/8',
  ArnNotEquals: ROLE,
  ArnNotLike: ROLE,
};

describe.each(Object.entries(TYPES))('%s', (_, rows) => {
  test.each(rows)('%s %j with %j: %s', (operator, values, given, expected) => {
    expect(evaluated(operator, values, given)).toBe(expected);
  });
});

test.each(SETS)('%s %j with %j: %s', (operator, values, given, expected) => {
  expect(evaluated(operator, values, given)).toBe(expected);
});

describe('a key that is missing from the request', () => {
  test.each(Object.entries(POSITIVE))('fails %s, unless IfExists is used', (operator, value) => {
    expect(evaluated(operator, [value], undefined)).toBe(false);
    expect(evaluated(`${operator}IfExists`, [value], undefined)).toBe(true);
    expect(evaluated(`ForAllValues:${operator}`, [value], undefined)).toBe(true);
    expect(evaluated(`ForAnyValue:${operator}`, [value], undefined)).toBe(false);
  });

  test.each(Object.entries(NEGATED))('satisfies %s', (operator, value) => {
    expect(evaluated(operator, [value], undefined)).toBe(true);
    expect(evaluated(`${operator}IfExists`, [value], undefined)).toBe(true);
    expect(evaluated(`ForAllValues:${operator}`, [value], undefined)).toBe(true);
    expect(evaluated(`ForAnyValue:${operator}`, [value], undefined)).toBe(false);
  });
});

describe.each([
  'aws:TagKeys',
  'kms:ResourceAliases',
  'kms:EncryptionContextKeys',
  'kms:GrantOperations',
])('the multivalued key %s', (key) => {
  test.each(Object.entries({ ...POSITIVE, ...NEGATED }))(
    'never meets a plain %s if it is present',
    (operator, value) => {
      for (const given of [[value], ['other'], [value, 'other']]) {
        for (const effect of ['Allow', 'Deny']) {
          expect(evaluated(operator, [value], given, { key, effect })).toBe(false);
          expect(evaluated(`${operator}IfExists`, [value], given, { key, effect })).toBe(false);
        }
      }
    },
  );

  test.each<Row>([
    ['ForAnyValue:StringEquals', ['a'], ['a', 'b'], true],
    ['ForAllValues:StringNotEquals', ['a'], ['b'], true],
    ['Null', ['false'], ['a'], true],
    ['Null', ['true'], undefined, true],
    ['StringEquals', ['a'], undefined, false],
    ['StringNotEquals', ['a'], undefined, true],
    ['StringEqualsIfExists', ['a'], undefined, true],
  ])('%s %j with %j: %s', (operator, values, given, expected) => {
    expect(evaluated(operator, values, given, { key })).toBe(expected);
  });
});

test.each<[string, string[], string[] | undefined, boolean, boolean]>([
  ['ArnLike', ['word'], [ROLE], false, true],
  ['ArnNotLike', ['word'], [ROLE], false, true],
  ['ArnEquals', ['arn:aws:iam::*'], [ROLE], false, true],
  ['ArnLike', ['${aws:username}'], [ROLE], false, true],
  ['ArnLike', ['word', ROLE], [ROLE], false, true],
  // a match that comes first decides
  ['ArnLike', [ROLE, 'word'], [ROLE], true, true],
  ['ArnLike', ['word'], undefined, false, false],
])(
  '%s %j with %j fails closed: %s in an Allow, %s in a Deny',
  (operator, values, given, ...expected) => {
    const results = ['Allow', 'Deny'].map((effect) =>
      evaluated(operator, values, given, { effect }),
    );
    expect(results).toEqual(expected);
  },
);

test.each([
  '',
  'Equals',
  'StringEqualsIf',
  'stringequals',
  'NullIfExists',
  'ForAllValues:Null',
  'ForAll:StringEquals',
])('the operator %j is unknown', (operator) => {
  expect(readCondition(operator, KEY, ['a'], { variables: true })).toBeUndefined();
});

test.each([
  ['NumericEquals', 'ten'],
  ['NumericEquals', '${aws:username}'],
  ['DateLessThan', 'tomorrow'],
  ['DateLessThan', '2026-13-01'],
  ['DateLessThan', '2026-11-30T00:00:00'],
  ['Bool', 'yes'],
  ['Bool', '${aws:SecureTransport'],
  ['DateEquals', '${aws:username}'],
  ['BinaryEquals', '${aws:username}'],
  ['IpAddress', '${aws:username}'],
  ['Null', '${aws:username}'],
  ['BinaryEquals', 'no base64!'],
  ['IpAddress', '10.0.0.0/33'],
  ['Null', 'maybe'],
  ['StringEquals', '${aws:username'],
])('%s with %j cannot be parsed, and is never satisfied', (operator, value) => {
  const condition = readCondition(operator, KEY, [value], { variables: true });
  expect(condition?.isReadable).toBe(false);
  if (operator !== 'Null') expect(evaluated(operator, [value], [value])).toBe(false);
});

test.each([
  [['true', 'FALSE'], true],
  [['true', 'yes'], false],
])('Null can read the values %j: %s', (values, isReadable) => {
  expect(readCondition('Null', KEY, values, { variables: true })?.isReadable).toBe(isReadable);
});

test.each([
  ['aws-cn', false, true],
  ['aws-cn', true, false],
  ['aws', true, true],
  ['aws-us-gov', false, false],
])('in China, arn:aws: matches arn:%s: (enforced: %s): %s', (given, isPartitionEnforced, isMet) => {
  setAwsPartition('aws-cn');
  onTestFinished(() => setAwsPartition('aws'));
  const condition = readCondition('ArnEquals', KEY, [ROLE], { variables: true })!;
  const context = { isPartitionEnforced, get: () => [ROLE.replace('aws', given)] };
  expect(holds(condition, context, 'Allow')).toBe(isMet);
});
