import { expect, test } from 'vitest';
import { authorize, type Permission } from '../../../src/auth/policies/account-access.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { OTHER, OWN, root, user } from '../../support/aws/access-row.js';
import { refused } from '../../support/refusal.js';

const ALICE = { principal: parsePrincipal(user(OWN)), region: 'eu-west-1' };
const READ = { action: 'iam:GetUser', resource: '*' };
const DELETE = { action: 'iam:DeleteUser', resource: '*' };
const DENIED = refused('AccessDeniedException');
const simulated = (): number => 0;

function allowing(Action: string, Condition?: object) {
  const Statement = { Effect: 'Allow', Action, Resource: '*', Condition };
  return parsePolicy(JSON.stringify({ Version: '2012-10-17', Statement }), 'identity');
}

const withIdentity = (identity: object) => ({
  simulated,
  identities: { of: () => ({ policies: [allowing('*')], tags: new Map(), ...identity }) },
});

test('without IAM, only a root is allowed', () => {
  const caller = { ...ALICE, principal: parsePrincipal(root(OWN)) };
  expect(() => authorize({ simulated }, READ, caller)).not.toThrow();
  expect(() => authorize({ simulated }, READ, ALICE)).toThrow(DENIED);
});

test.each<[string, () => object]>([
  [
    'identity policies',
    () => ({ policies: [allowing('s3:*'), allowing(READ.action)], session: [] }),
  ],
  ['boundary', () => ({ boundary: allowing(READ.action) })],
  ['session policies', () => ({ session: [allowing(READ.action)] })],
])("a request needs each of its permissions in the caller's %s", (_, makeIdentity) => {
  const parts = withIdentity(makeIdentity());
  expect(() => authorize(parts, READ, ALICE)).not.toThrow();
  expect(() => authorize(parts, [READ, DELETE], ALICE)).toThrow(DENIED);
  expect(() => authorize(parts, [DELETE, READ], ALICE)).toThrow(DENIED);
});

test.each<[string, string, Partial<Permission>]>([
  ['aws:ResourceAccount', OWN, {}],
  ['aws:ResourceAccount', OTHER, { resource: user(OTHER) }],
  ['aws:RequestedRegion', ALICE.region, {}],
  ['aws:RequestTag/team', 'blue', { conditions: () => [['aws:requesttag/team', ['blue']]] }],
])('a condition sees %s as %s', (key, value, permission) => {
  const ask = (wanted: string): void => {
    const policies = [allowing('*', { StringEquals: { [key]: wanted } })];
    authorize(withIdentity({ policies }), { ...READ, ...permission }, ALICE);
  };
  expect(() => ask(value)).not.toThrow();
  expect(() => ask('another')).toThrow(DENIED);
});
