// How much a resource policy's Allow is worth depends on how closely it names the caller.
import { describe, expect, test } from 'vitest';
import { evaluate, isWithinLimits } from '../../../src/auth/policies/evaluate.js';
import { parsePolicy, type PolicyKind } from '../../../src/auth/policies/policy-document.js';
import { parsePrincipal, toCanonicalId } from '../../../src/auth/principal.js';
import {
  allow,
  decide,
  decrypt,
  denyAllBut,
  identityAllow,
  OTHER,
  OWN,
  role,
  root,
  session,
  user,
} from '../../support/aws/access-row.js';

const NO_IDENTITY = 'no identity-based policy';
const NO_BOUNDARY = 'no permissions boundary';

function listOrders<T>(items: T[]): T[][] {
  if (items.length < 2) return [items];
  return items.flatMap((item, at) =>
    listOrders(items.toSpliced(at, 1)).map((rest) => [item, ...rest]),
  );
}

// with many statements, the policy's index chooses the order in which they are tried
describe.each([0, 40])('beside %i statements for others', (length) => {
  const others = Array.from({ length }, (_, at) => allow(user(OWN, `other-${at}`)));

  test.each([
    [session, [root(OWN)], NO_IDENTITY, NO_IDENTITY],
    [session, [root(OWN), role], 'allow', NO_BOUNDARY],
    [session, [root(OWN), role, session], 'allow', 'allow'],
    [session, [root(OWN), role, '*'], 'allow', 'allow'],
    [role, [root(OWN), role], 'allow', NO_BOUNDARY],
    [user(OWN), [root(OWN), user(OWN)], 'allow', 'allow'],
    [user(OTHER), [root(OTHER), user(OTHER), '*'], NO_IDENTITY, NO_IDENTITY],
  ])(
    'the closest Allow for %s among %j decides, in any order',
    (principal, named, free, bounded) => {
      for (const order of listOrders(named)) {
        const key = [...order.map((arn) => allow(arn)), ...others];
        expect(decide({ principal, key }), order.join()).toBe(free);
        expect(decide({ principal, key, boundary: [decrypt] }), order.join()).toBe(bounded);
      }
    },
  );

  test('a closer Allow counts only if its condition holds', () => {
    const closer = allow(session, { Condition: { Bool: { 'aws:SecureTransport': 'true' } } });
    for (const order of listOrders([closer, allow(root(OWN))])) {
      expect(decide({ principal: session, key: [...order, ...others] })).toBe(NO_IDENTITY);
    }
  });
});

test('a Deny that excepts everyone denies nobody', () => {
  expect(decide({ principal: session, key: [allow(role), denyAllBut('*')] })).toBe('allow');
});

test.each([
  ['home/*', {}, 'allow'],
  ['other/*', {}, NO_IDENTITY],
  ['home/${aws:username}', { 'aws:username': ['alice'] }, 'allow'],
  ['home/${aws:username}', { 'aws:username': ['bob'] }, NO_IDENTITY],
  ['home/${aws:username}*', {}, NO_IDENTITY],
])('an Allow on %s with %j gives "%s" for home/alice', (pattern, context, expected) => {
  const identity = [{ ...identityAllow, Resource: `arn:aws:s3:::${pattern}` }];
  const resource = 'arn:aws:s3:::home/alice';
  expect(decide({ principal: user(OWN), identity, resource, context })).toBe(expected);
});

describe('in S3', () => {
  const resource = 'arn:aws:s3:::bucket/object';
  const ask = (arn: string) => ({
    principal: parsePrincipal(arn),
    action: 's3:GetObject',
    resource,
    context: () => new Map(),
  });

  function allowing(kind: PolicyKind, more: object = {}) {
    const Statement = { Effect: 'Allow', Action: 's3:GetObject', Resource: resource, ...more };
    return parsePolicy(JSON.stringify({ Version: '2012-10-17', Statement }), kind);
  }

  test.each([
    [OWN, OTHER, true],
    [OTHER, OTHER, true],
    [OTHER, OWN, false],
  ])("a user of %s reads from a bucket that names %s's canonical id: %s", (own, named, allowed) => {
    const document = allowing('bucket', { Principal: { CanonicalUser: toCanonicalId(named) } });
    const bucket = { document, account: OWN, isOptional: true };
    const identity = [allowing('identity')];
    expect(evaluate(ask(user(own)), { resource: bucket, identity }).allowed).toBe(allowed);
    expect(evaluate(ask(user(own)), { resource: bucket, identity: [] }).allowed).toBe(false);
  });

  test.each([
    ['s3:*', true],
    ['s3:PutObject', false],
  ])('a read is within a boundary of %s, without any other Allow: %s', (Action, isWithin) => {
    const boundary = allowing('identity', { Action });
    expect(isWithinLimits(ask(session), { identity: [], boundary })).toBe(isWithin);
  });
});
