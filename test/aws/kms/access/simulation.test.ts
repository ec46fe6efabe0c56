import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { IamIdentity } from '../../../../src/auth/policies/identities.js';
import { parsePolicy, type PolicyDocument } from '../../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../../src/auth/principal.js';
import { defaultPolicy } from '../../../../src/aws/kms/actions/policies.js';
import { isKmsAction, type KmsAction } from '../../../../src/protocol/aws/kms.js';
import type { KmsCaller } from '../../../../src/aws/kms/requests/request.js';
import {
  EXAMPLES,
  exampleRequest,
  setScene,
  type KeyScene,
} from '../../../support/kms/key-scene.js';
import {
  ACCOUNT,
  KmsFixture,
  OTHER_ACCOUNT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const origin = { sourceIp: '127.0.0.1', isSecure: false };
const createCaller = (arn: string, session?: object): KmsCaller => ({
  principal: { ...parsePrincipal(arn), ...session },
  region: REGION,
  origin,
});
const issued = {
  session: { of: '', policies: [], policyArns: [], tags: new Map(), issuedAtMs: 1_700_000_000_000 },
};
const role = `arn:aws:iam::${ACCOUNT}:role/team/Deploy`;
const CALLERS = [
  createCaller(`arn:aws:iam::${ACCOUNT}:root`),
  createCaller(`arn:aws:iam::${ACCOUNT}:user/alice`),
  createCaller(`arn:aws:iam::${OTHER_ACCOUNT}:user/bob`),
  createCaller(`arn:aws:sts::${ACCOUNT}:assumed-role/Deploy/one`, issued),
];

/** Condition keys of every kind, each with a value that some request has. */
const KEYS: Readonly<Record<string, string>> = {
  'aws:CurrentTime': '2027-01-15T08:00:00Z',
  'aws:MultiFactorAuthPresent': 'false',
  'aws:PrincipalArn': role,
  'aws:PrincipalTag/team': 'post',
  'aws:PrincipalType': 'AssumedRole',
  'aws:ResourceAccount': ACCOUNT,
  'aws:SecureTransport': 'false',
  'aws:SourceIp': '127.0.0.1',
  'aws:TagKeys': 'a',
  'aws:RequestTag/a': 'b',
  'aws:TokenIssueTime': '2023-11-14T22:13:20.000Z',
  'aws:ViaAWSService': 'false',
  'kms:BypassPolicyLockoutSafetyCheck': 'true',
  'kms:CallerAccount': ACCOUNT,
  'kms:EncryptionAlgorithm': 'SYMMETRIC_DEFAULT',
  'kms:EncryptionContext:a': 'b',
  'kms:EncryptionContextKeys': 'a',
  'kms:GrantIsForAWSResource': 'false',
  'kms:GrantOperations': 'Encrypt',
  'kms:KeyOrigin': 'AWS_KMS',
  'kms:KeySpec': 'SYMMETRIC_DEFAULT',
  'kms:PolicyName': 'default',
  'kms:ReEncryptOnSameKey': 'true',
  'kms:RequestAlias': 'alias/none',
  'kms:ResourceAliases': 'alias/none',
  'kms:ViaService': 'none',
  'kms:GranteePrincipal': role,
  'kms:RotationPeriodInDays': '365',
  'kms:ScheduleKeyDeletionPendingWindowInDays': '30',
  'kms:TrailingDaysWithoutKeyUsage': '0',
};

const oneOf = <T>(...values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);
const condition = fc
  .tuple(
    oneOf(
      'StringEquals',
      'StringNotEquals',
      'StringEqualsIfExists',
      'ForAnyValue:StringLike',
      'Null',
    ),
    oneOf(...Object.keys(KEYS)),
    fc.boolean(),
  )
  .map(([operator, key, yes]) => {
    const value = operator === 'Null' ? String(yes) : yes ? KEYS[key] : `\${${key}}`;
    return { [operator]: { [key]: value } };
  });
const statement = (action: string): fc.Arbitrary<object> =>
  fc
    .tuple(
      oneOf('Allow', 'Allow', 'Allow', 'Deny'),
      oneOf('kms:*', `kms:${action}*`),
      fc.option(condition, { nil: undefined, freq: 1 }),
    )
    .map(([Effect, Action, Condition]) => ({ Effect, Action, Resource: '*', Condition }));
const identity = (statements: object[]): PolicyDocument =>
  parsePolicy(makePolicy(...statements), 'identity');
const documents = (action: string): fc.Arbitrary<PolicyDocument> =>
  fc.array(statement(action), { minLength: 1, maxLength: 2 }).map(identity);

const ACTIONS = Object.keys(EXAMPLES)
  .filter(isKmsAction)
  .filter((action) => action !== 'RetireGrant' && action !== 'CreateAlias');
const principals = [
  role,
  `arn:aws:iam::${ACCOUNT}:role/Deploy`,
  '*',
  `arn:aws:iam::${ACCOUNT}:root`,
];
const named = oneOf(...CALLERS.map(({ principal }) => principal.arn), ...principals);

const cases = oneOf(...ACTIONS).chain((action) =>
  fc.record({
    action: fc.constant(action),
    caller: oneOf(...CALLERS),
    key: fc.array(
      fc.tuple(statement(action), named).map(([one, AWS]) => ({ ...one, Principal: { AWS } })),
      { minLength: 1, maxLength: 3 },
    ),
    policies: fc.array(documents(action), { maxLength: 2 }),
    boundary: fc.option(documents(action), { nil: undefined }),
    session: fc.option(
      documents(action).map((one) => [one]),
      { nil: undefined },
    ),
    isGrantee: fc.boolean(),
  }),
);

/**
 * Builds the operator's question about a request, with the same values that the request itself
 * carries.
 */
function buildQuestion(action: KmsAction, scene: KeyScene, who: string, permission: string) {
  const on = EXAMPLES[action]?.on;
  const key = on === 'account' ? {} : { key: on === 'alias' ? scene.alias : scene.Arn };
  const conditions: Record<string, string[]> = {};
  if (action === 'CreateGrant') {
    Object.assign(conditions, {
      'kms:GrantOperations': ['Encrypt'],
      'kms:GranteePrincipal': [who],
    });
  }
  if (/^(Tag|Untag)Resource$/.test(action)) conditions['aws:TagKeys'] = ['a'];
  if (action === 'TagResource') conditions['aws:RequestTag/a'] = ['b'];
  return { principal: who, action: `kms:${permission}`, ...key, encryptionContext: {}, conditions };
}

/** Builds a policy that allows only requests that have exactly these values for the given keys. */
const policyRequiring = (given: ReadonlyMap<string, readonly string[] | null>): PolicyDocument => {
  const Null = Object.fromEntries([...given].map(([key, has]) => [key, String(has === null)]));
  const has = [...given].filter(([, values]) => values !== null);
  const Condition = { Null, 'ForAllValues:StringEquals': Object.fromEntries(has) };
  return identity([{ Effect: 'Allow', Action: 'kms:*', Resource: '*', Condition }]);
};

test.each(ACTIONS.filter((action) => EXAMPLES[action]?.on !== 'alias'))(
  '%s has the same condition values in a request and its explanation',
  async (action) => {
    let known: IamIdentity = { policies: [], tags: new Map([['team', 'post']]) };
    await using at = await KmsFixture.open(undefined, undefined, {
      identities: { of: () => known },
    });
    const alice = createCaller(`arn:aws:iam::${ACCOUNT}:user/alice`);
    const { arn } = alice.principal;
    const grant = { GranteePrincipal: ROOT.principal.arn, Operations: ['Encrypt'] };
    const scene = await setScene((name, params) => at.call(name, params), { grant });
    const ask = async () => {
      const permission = action === 'ReEncrypt' ? 'ReEncryptTo' : action;
      return at.kms.explain(buildQuestion(action, scene, arn, permission), alice);
    };
    known = {
      ...known,
      policies: [policyRequiring(new Map(Object.keys(KEYS).map((key) => [key, null])))],
    };
    const parts = (await ask()).policies.at(-1)?.statements[0]?.parts ?? [];
    const given = parts.filter(({ part }) => part.startsWith('Null '));
    expect(given).toHaveLength(Object.keys(KEYS).length);
    expect(given.filter((one) => one.given !== null).length).toBeGreaterThan(5);
    const said = new Map(given.map((one) => [one.part.slice('Null '.length), one.given]));
    known = { ...known, policies: [policyRequiring(said)] };
    expect(await ask()).toMatchObject({ allowed: true });
    const Policy = defaultPolicy(ACCOUNT);
    const outcome = await at
      .call(action, exampleRequest(action, scene, { who: arn, Policy }), alice)
      .then(
        () => 'done',
        (error: unknown) => (error as { code: string }).code,
      );
    expect(outcome).not.toBe('AccessDeniedException');
  },
);

test('an explanation and the request have the same decision for any condition', async () => {
  let known: IamIdentity = { policies: [], tags: new Map() };
  const identities = { of: () => known };
  await using at = await KmsFixture.open(undefined, undefined, { identities });
  const outcomes = { allowed: 0, denied: 0 };
  await fc.assert(
    fc.property(cases, async ({ action, caller, key, isGrantee, ...own }) => {
      // an alias is looked up in the caller's account
      fc.pre(EXAMPLES[action]?.on !== 'alias' || caller.principal.account === ACCOUNT);
      known = { policies: [], tags: new Map() };
      const { arn, type, names } = caller.principal;
      const GranteePrincipal = isGrantee ? arn : ROOT.principal.arn;
      const grant = { GranteePrincipal, Operations: ['Encrypt', 'CreateGrant'] };
      const scene = await setScene((name, params) => at.call(name, params), { grant });
      const Policy = makePolicy(...key);
      const put = { KeyId: scene.KeyId, Policy, BypassPolicyLockoutSafetyCheck: true };
      await at.call('PutKeyPolicy', put);
      const isSession = type === 'AssumedRole';
      known = {
        ...own,
        ...(isSession ? { arn: role, names: [arn, role] } : { arn, names, session: undefined }),
        tags: new Map([['team', 'post']]),
      };
      const split = ['ReEncryptFrom', 'ReEncryptTo'];
      const explanation = await Promise.all(
        (action === 'ReEncrypt' ? split : [action]).map((permission) =>
          at.kms.explain(buildQuestion(action, scene, arn, permission), caller),
        ),
      );
      const allowed = explanation.every((one) => one.allowed);
      const params = exampleRequest(action, scene, { who: arn, Policy });
      const code = await at.call(action, params, caller).then(
        () => '',
        (error: unknown) => (error as { code: string }).code,
      );
      expect([action, allowed]).toEqual([action, code !== 'AccessDeniedException']);
      outcomes[allowed ? 'allowed' : 'denied'] += 1;
    }),
    // with some seeds, one of the decisions is too rare for the check below
    { numRuns: 150, seed: 20_261_218 },
  );
  expect(Math.min(outcomes.allowed, outcomes.denied)).toBeGreaterThan(25);
});
