import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { explainDenial } from '../../../../src/auth/policies/denials/denial-advice.js';
import { evaluate } from '../../../../src/auth/policies/evaluate.js';
import { parsePolicy, type PolicyKind } from '../../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../../src/auth/principal.js';
import type { PolicyFix } from '../../../../src/protocol/aws/policy-explanation.js';

const [OWN, OTHER] = ['111122223333', '444455556666'];
const ROLE = `arn:aws:iam::${OWN}:role/team/app`;
const SESSION = `arn:aws:sts::${OWN}:assumed-role/app/one`;
const ALICE = `arn:aws:iam::${OWN}:user/alice`;
const ROOT = `arn:aws:iam::${OWN}:root`;

interface Scene {
  readonly caller: string;
  readonly action?: string;
  readonly resource?: string;
  readonly owner?: string;
  readonly aliases?: readonly string[];
  readonly policies: Readonly<Record<string, readonly object[] | undefined>>;
}

const UNRELATED = { Effect: 'Allow', Action: 'kms:Sign', Resource: '*' };
const STRANGER = { ...UNRELATED, Principal: { AWS: 'arn:aws:iam::999999999999:root' } };

/** Parses the policies as strictly as the services do, with the fixes added. */
function buildCheck(scene: Scene, fixes: readonly PolicyFix[] = []) {
  const { caller, owner = OWN, action = 'kms:Decrypt' } = scene;
  const parse = (
    type: string,
    kind: PolicyKind,
    isPresent = scene.policies[type] !== undefined,
  ) => {
    const added = fixes.filter(({ policy }) => policy === type).map(({ statement }) => statement);
    const filler = kind === 'key' ? STRANGER : UNRELATED;
    const Statement = [...(scene.policies[type] ?? []), ...added, filler];
    return isPresent
      ? [parsePolicy(JSON.stringify({ Version: '2012-10-17', Statement }), kind)]
      : [];
  };
  const [document] = parse('resource-based policy', 'key');
  const values = new Map([
    ['aws:sourcevpc', ['vpc-1']],
    ['kms:resourcealiases', scene.aliases],
  ]);
  const context = () => ({ get: (key: string) => values.get(key) });
  const resource = scene.resource ?? `arn:aws:kms:eu-central-1:${owner}:key/1`;
  return {
    request: { principal: parsePrincipal(caller), action, resource, context },
    policies: {
      resource: document && { document, account: owner },
      identity: parse('identity-based policy', 'identity', true),
      boundary: parse('permissions boundary', 'identity')[0],
      session: parse('session policy', 'identity'),
      names: caller === SESSION ? [SESSION, ROLE] : [caller],
    },
  };
}

function isAllowed(scene: Scene, fixes: readonly PolicyFix[]): boolean {
  const { request, policies } = buildCheck(scene, fixes);
  return evaluate(request, policies).allowed;
}

const inVpc = (vpc: string) => ({ StringEquals: { 'aws:SourceVpc': vpc } });

test('the statements allow the request and none is spare, unless a Deny or a condition decides', async () => {
  const statements = (more: object) => {
    const statement = fc.record({
      Effect: fc.constantFrom('Allow', 'Allow', 'Allow', 'Deny'),
      Action: fc.constantFrom('kms:*', 'kms:Decrypt', 'kms:Encrypt'),
      Resource: fc.constant('*'),
      Condition: fc.constantFrom(undefined, inVpc('vpc-1'), inVpc('vpc-2')),
      ...more,
    });
    return fc.option(fc.array(statement, { maxLength: 2 }), { nil: undefined, freq: 3 });
  };
  const Principal = fc.record({ AWS: fc.constantFrom(ROOT, ALICE, ROLE, SESSION, '*') });
  const scenes = fc.record({
    caller: fc.constantFrom(ROOT, ALICE, SESSION),
    owner: fc.constantFrom(OWN, OTHER),
    policies: fc.record({
      'resource-based policy': statements({ Principal }),
      'identity-based policy': statements({}),
      'permissions boundary': statements({}),
      'session policy': statements({}),
    }),
  });
  const counts = new Set<number>();
  const property = fc.property(scenes, (scene) => {
    const check = buildCheck(scene);
    const decision = evaluate(check.request, check.policies);
    if (decision.allowed) return;
    const { fixes, reason, failsOnCondition = false } = explainDenial([check]);
    counts.add(fixes.length);
    const isExplicit = decision.kind === 'explicit-deny';
    expect(reason.includes('explicitly denies')).toBe(isExplicit);
    expect(reason.includes('fails on')).toBe(failsOnCondition);
    expect(isAllowed(scene, fixes)).toBe(!isExplicit && !failsOnCondition);
    const without = fixes.map((spare) => fixes.filter((one) => one !== spare));
    expect(without.filter((fewer) => isAllowed(scene, fewer))).toEqual([]);
  });
  await fc.assert(property, { numRuns: 600 });
  expect([...counts].sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 4]);
});

test('a statement that fails only on a condition is named', () => {
  const Principal = { AWS: ALICE };
  const almost = {
    ...UNRELATED,
    Sid: 'Vpc',
    Principal,
    Action: 'kms:*',
    Condition: inVpc('vpc-2'),
  };
  const check = buildCheck({ caller: ALICE, policies: { 'resource-based policy': [almost] } });
  expect(explainDenial([check]).reason).toBe(
    'The key policy allows kms:Decrypt neither to the caller nor to its account. Statement 1 ' +
      '"Vpc" of the key policy fails on StringEquals aws:SourceVpc "vpc-2": ' +
      'the request has "vpc-1".',
  );
});

test.each([
  ['Allow', 'StringEquals', true],
  ['Deny', 'StringNotEquals', undefined],
])('an %s names its key that does not exist', (Effect, operator, failsOnUnknownKey) => {
  const Condition = { [operator]: { 'kms:ViaServise': 's3.eu-central-1.amazonaws.com' } };
  const statement = { Effect, Principal: { AWS: ALICE }, Action: '*', Resource: '*', Condition };
  const check = buildCheck({ caller: ALICE, policies: { 'resource-based policy': [statement] } });
  const denial = explainDenial([check]);
  for (const reason of [denial.reason, denial.reasonWithoutValues])
    expect(reason).toContain('KMS has no such key; the nearest is kms:ViaService');
  expect(denial.failsOnUnknownKey).toBe(failsOnUnknownKey);
});

test('wildcards and variables in the name of a resource match nothing else', () => {
  const object = (name: string) => ({
    caller: ALICE,
    action: 's3:GetObject',
    resource: `arn:aws:s3:::bucket/${name}`,
    policies: {},
  });
  const scene = object('*?${aws:sourcevpc}');
  const { fixes } = explainDenial([buildCheck(scene)]);
  expect(isAllowed(scene, fixes)).toBe(true);
  expect(isAllowed(object('ab${aws:sourcevpc}'), fixes)).toBe(false);
  expect(isAllowed(object('*?vpc-1'), fixes)).toBe(false);
});

test('a bucket policy is named as an alternative to the identity policies', () => {
  const delegating = { ...UNRELATED, Principal: { AWS: ROOT }, Action: '*' };
  const policies = { 'resource-based policy': [delegating] };
  const check = buildCheck({ caller: ALICE, action: 's3:GetObject', policies });
  expect(explainDenial([check]).reason).toBe(
    'Neither the bucket policy nor any identity policy of the caller allows s3:GetObject.',
  );
});

test.each([
  ['alias/a', ['alias/a'], true],
  ['alias/b', ['alias/a', 'alias/b'], true],
  ['alias/*', ['alias/a'], true],
  ['alias/c', ['alias/a', 'alias/b'], false],
] as const)(
  'with %s in Resource, a key with %j is named by an alias',
  (named, aliases, isMeant) => {
    const Resource = `arn:aws:kms:eu-central-1:${OWN}:${named}`;
    const policies = {
      'resource-based policy': [
        { Effect: 'Allow', Principal: { AWS: ROOT }, Action: 'kms:*', Resource: '*' },
      ],
      'identity-based policy': [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource }],
    };
    const scene = { caller: ALICE, aliases, policies };
    const { reason, fixes } = explainDenial([buildCheck(scene)]);
    expect(reason.includes("an alias's ARN in Resource")).toBe(isMeant);
    const onAws = { ...scene, resource: `arn:aws:kms:eu-central-1:${OWN}:key/2` };
    expect([isAllowed(scene, fixes), isAllowed(onAws, fixes)]).toEqual([true, true]);
    expect(isAllowed({ ...onAws, aliases: ['alias/other'] }, fixes)).toBe(false);
  },
);
