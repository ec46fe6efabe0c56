// A seed and the console name the statement and the value of a mistake. The API has AWS's words.
import { describe, expect, test } from 'vitest';
import { parsePolicy, type PolicyKind } from '../../../src/auth/policies/policy-document.js';
import { parseDraftPolicy } from '../../../src/aws/kms/access/policy-remarks.js';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { ACCOUNT, allow, makePolicy, ROOT } from '../../support/kms/kms-fixture.js';

const INVALID_PRINCIPALS = 'Policy contains a statement with one or more invalid principals.';

/** The change to a valid statement, the value to name, and the message of KMS. */
const MISTAKES: [object, string, string][] = [
  [{ Effect: 'deny' }, 'deny', 'The Effect of a statement must be Allow or Deny.'],
  [{ Principal: { AWS: [ACCOUNT, 'role/app'] } }, 'role/app', INVALID_PRINCIPALS],
  [{ Principal: { Aws: '*' } }, 'Aws', INVALID_PRINCIPALS],
  [{ Principal: { Service: 'logs' } }, 'logs', INVALID_PRINCIPALS],
  [{ Conditon: {} }, 'Conditon', 'The policy has an unknown field: Conditon.'],
  [
    { Condition: { StringEqual: { 'aws:username': 'a' } } },
    'StringEqual',
    'The condition operator StringEqual is not supported.',
  ],
  [{ Action: ['kms:Sign', 'Decrypt'] }, 'Decrypt', 'Statement 2 has an invalid Action.'],
];

const key = allow(ROOT.principal.arn);
const role = (fields: object) => ({
  accounts: { [ACCOUNT]: { roles: [{ name: 'a', ...fields }] } },
});

/** A valid statement of each kind, and a seed with such a policy. */
const PLACES: [PolicyKind, object, (policy: string) => object][] = [
  ['key', key, (policy) => ({ keys: [{ id: '00000000-6c0e-4a7d-9b35-e81f02c4d6a0', policy }] })],
  ['trust', { ...key, Resource: undefined }, (trust) => role({ trust })],
  ['identity', { ...key, Principal: undefined }, (own) => role({ policies: { own } })],
  [
    'bucket',
    { ...key, Resource: 'arn:aws:s3:::letters' },
    (policy) => ({ buckets: [{ name: 'letters', policy }] }),
  ],
];

describe.each(MISTAKES)('%j in the second statement', (mistake, value, message) => {
  const place = new RegExp(`Statement 2 .*"${value}"`);
  const write = (valid: object): string => makePolicy(valid, { ...valid, ...mistake });
  const possible = PLACES.filter(([kind]) => kind !== 'identity' || !('Principal' in mistake));

  test.each(possible)('is named in the %s policy of a seed', async (_, valid, toSeed) => {
    await expect(parseSeed(JSON.stringify(toSeed(write(valid))))).rejects.toThrow(place);
  });

  test("is named in a draft, and the API's message stays", () => {
    expect(() => parseDraftPolicy(write(key))).toThrow(place);
    expect(() => parsePolicy(write(key), 'key')).toThrow(expect.objectContaining({ message }));
  });
});

test("a resource outside a seed's bucket is named", async () => {
  const statements = ['letters', 'leters'].map((name) => ({
    ...key,
    Resource: `arn:aws:s3:::${name}`,
  }));
  const seed = { buckets: [{ name: 'letters', policy: makePolicy(...statements) }] };
  await expect(parseSeed(JSON.stringify(seed))).rejects.toThrow(/Statement 2 .*:leters"/);
});

const SECRET_CONDITION = { StringEquals: { 'sts:ExternalId': 'secret' } };

test.each([
  { Condition: { StringEquals: { tenant: { id: 'secret' } } } },
  { Condition: { StringEquals: { tenant: [['secret']] } } },
  { Sid: SECRET_CONDITION },
  { Effect: SECRET_CONDITION },
  { Action: ['kms:Sign', SECRET_CONDITION] },
  { Resource: SECRET_CONDITION },
  { Principal: { AWS: SECRET_CONDITION } },
])('the mistake %j is named without what may be a secret', (mistake) => {
  const parse = () => parseDraftPolicy(makePolicy({ ...key, ...mistake }));
  expect(parse).toThrow(/^Statement 1 (?!.*secret)/);
});
