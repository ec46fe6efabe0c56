import { describe, expect, test } from 'vitest';
import type { IamIdentity } from '../../../../src/auth/policies/identities.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import { isKmsAction } from '../../../../src/protocol/aws/kms.js';
import type { PolicyExplanation } from '../../../../src/protocol/aws/policy-explanation.js';
import { EXAMPLES, exampleRequest, setScene } from '../../../support/kms/key-scene.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const alice = ALICE.principal.arn;
const root = ROOT.principal.arn;

async function asked(
  at: KmsFixture,
  question: { principal: string; action: string; key?: string; conditions?: Conditions },
): Promise<PolicyExplanation> {
  const whole = { encryptionContext: {}, conditions: {}, ...question };
  return at.kms.explain(whole, makeCaller(question.principal));
}
type Conditions = Record<string, string[]>;

describe('an explanation', () => {
  test('of a key by id, ARN and alias agrees with the decision', async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(allow(root), allow(alice, 'kms:Encrypt'));
    const { KeyId, Arn } = await at.createKey({ Policy });
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    for (const key of [KeyId, Arn, 'alias/a', Arn.replace(/key.*/, 'alias/a')]) {
      const may = await asked(at, { principal: alice, action: 'kms:Encrypt', key });
      expect([may.allowed, may.resource]).toEqual([true, Arn]);
      const mayNot = await asked(at, { principal: alice, action: 'kms:Decrypt', key });
      expect(mayNot.allowed).toBe(false);
      expect(await at.refused('DisableKey', { KeyId }, ALICE)).toBe(
        `AccessDeniedException: ${mayNot.reason.replaceAll('Decrypt', 'DisableKey')}`,
      );
    }
  });

  test('names the policies that allow a request', async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(allow(root), allow(OTHER_ROOT.principal.arn));
    const { KeyId: key } = await at.createKey({ Policy });
    const getReason = async (principal: string, action: string, of?: string): Promise<string> => {
      const { reason } = await asked(at, {
        principal,
        action,
        ...(of !== undefined && { key: of }),
      });
      return reason.replace(/^.* (?=by|as|because)/, '');
    };
    const { principal: other } = OTHER_ROOT;
    expect(await getReason(root, 'kms:Encrypt', key)).toBe('by a resource-based policy');
    expect(await getReason(other.arn, 'kms:Encrypt', key)).toMatch(/as its account's root$/);
    expect(await getReason(root, 'kms:ListKeys')).toBe("as its account's root");
    expect(await getReason(alice, 'kms:ListKeys')).toMatch(/^because no identity-based policy/);
    const foreign = `arn:aws:iam::${OTHER_ACCOUNT}:user/bob`;
    expect(await getReason(foreign, 'kms:Encrypt', key)).toMatch(
      /^because no identity-based policy/,
    );
  });

  test('uses given conditions instead of computed ones', async () => {
    await using at = await KmsFixture.open();
    const Condition = {
      StringEquals: { 'kms:ViaService': `s3.${REGION}.amazonaws.com` },
      'ForAllValues:StringEquals': { 'aws:TagKeys': ['a', 'b'] },
    };
    const Policy = makePolicy(allow(root), { ...allow(alice), Condition });
    const { KeyId: key } = await at.createKey({ Policy });
    const question = { principal: alice, action: 'kms:Encrypt', key };
    expect((await asked(at, question)).allowed).toBe(false);
    const conditions = {
      'kms:viaservice': [`s3.${REGION}.amazonaws.com`],
      'aws:TagKeys': ['b', 'a'],
    };
    expect((await asked(at, { ...question, conditions })).allowed).toBe(true);
    const { policies } = await asked(at, { ...question, conditions: { 'aws:TagKeys': ['c'] } });
    const [policy] = policies;
    expect(policy?.statements[1]?.parts.filter(({ matched }) => !matched)).toEqual([
      {
        part: 'StringEquals kms:ViaService',
        matched: false,
        wanted: [`s3.${REGION}.amazonaws.com`],
        given: null,
      },
      {
        part: 'ForAllValues:StringEquals aws:TagKeys',
        matched: false,
        wanted: ['a', 'b'],
        given: ['c'],
      },
    ]);
  });

  test('reports a grant that allows, unless a policy denies', async () => {
    await using at = await KmsFixture.open();
    const denied = { ...allow(alice, 'kms:Decrypt'), Effect: 'Deny' };
    const { KeyId: key, Arn } = await at.createKey({ Policy: makePolicy(allow(root), denied) });
    const grant = { GranteePrincipal: alice, Operations: ['Encrypt', 'Decrypt'] };
    await at.call('CreateGrant', { KeyId: key, ...grant });
    const question = (action: string) => asked(at, { principal: alice, action, key });
    expect(await question('kms:Encrypt')).toMatchObject({
      allowed: true,
      reason: `a grant on ${Arn} allows kms:Encrypt`,
    });
    expect(await question('kms:Decrypt')).toMatchObject({
      allowed: false,
      reason: expect.stringMatching(/with an explicit deny in a resource-based policy$/) as string,
    });
    expect((await question('kms:DescribeKey')).allowed).toBe(false);
  });

  test('reports that a grantee may pass on its permissions', async () => {
    await using at = await KmsFixture.open();
    const { KeyId: key } = await at.createKey();
    const grant = { GranteePrincipal: alice, Operations: ['Encrypt', 'CreateGrant'] };
    await at.call('CreateGrant', { KeyId: key, ...grant });
    const may = async (...operations: string[]): Promise<boolean> => {
      const given = { 'kms:GrantOperations': operations };
      const conditions = operations.length > 0 ? given : {};
      const { allowed } = await asked(at, {
        principal: alice,
        action: 'kms:CreateGrant',
        key,
        conditions,
      });
      return allowed;
    };
    expect([await may(), await may('Encrypt'), await may('Decrypt')]).toEqual([true, true, false]);
    for (const operation of ['Encrypt', 'Decrypt'] as const) {
      const GranteePrincipal = root;
      const made = at.call(
        'CreateGrant',
        { KeyId: key, GranteePrincipal, Operations: [operation] },
        ALICE,
      );
      if (operation === 'Encrypt') await made;
      else await expect(made).rejects.toMatchObject({ code: 'AccessDeniedException' });
    }
  });

  test('of an alias covers the alias and its key', async () => {
    const known: Record<string, Partial<IamIdentity>> = {};
    await using at = await KmsFixture.withIdentities(known);
    const { KeyId, Arn } = await at.createKey();
    const AliasName = 'alias/a';
    await at.call('CreateAlias', { AliasName, TargetKeyId: KeyId });
    const arn = Arn.replace(/key.*/, AliasName);
    const question = { principal: alice, action: 'kms:DeleteAlias', key: AliasName };
    const may = (Resource: string | string[]): Partial<IamIdentity> => {
      const statement = { Effect: 'Allow', Action: 'kms:*', Resource };
      return { policies: [parsePolicy(makePolicy(statement), 'identity')] };
    };
    known[alice] = may(Arn);
    expect(await asked(at, question)).toMatchObject({ allowed: false, resource: arn });
    // with a key id only the key's permission is explained
    expect((await asked(at, { ...question, key: KeyId })).allowed).toBe(true);
    known[alice] = may(arn);
    expect(await asked(at, question)).toMatchObject({ allowed: false, resource: Arn });
    expect(await at.refused('DeleteAlias', { AliasName }, ALICE)).toMatch(/^AccessDenied/);
    known[alice] = may([arn, Arn]);
    expect((await asked(at, question)).allowed).toBe(true);
    await at.call('DescribeKey', { KeyId: AliasName });
    await at.call('DeleteAlias', { AliasName }, ALICE);
  });

  test("knows which permissions work only within the key's account", async () => {
    await using at = await KmsFixture.open();
    const other = OTHER_ROOT.principal.arn;
    const Policy = makePolicy(allow(root), allow(other));
    const grant = { GranteePrincipal: alice, Operations: ['Encrypt'] };
    const scene = await setScene((action, params) => at.call(action, params), { Policy, grant });
    const actions = Object.keys(EXAMPLES).filter(isKmsAction);
    for (const action of actions) {
      if (EXAMPLES[action]?.on !== 'key' || action === 'RetireGrant') continue;
      const params = exampleRequest(action, scene, { who: other, Policy });
      // other errors mean that the request is allowed but does not suit this kind of key
      const isAllowed = await at.call(action, params, OTHER_ROOT).then(
        () => true,
        (error: { code?: string }) => error.code !== 'AccessDeniedException',
      );
      const permission = `kms:${action === 'ReEncrypt' ? 'ReEncryptTo' : action}`;
      const { allowed } = await asked(at, { principal: other, action: permission, key: scene.Arn });
      expect([action, allowed]).toEqual([action, isAllowed]);
    }
  });

  test.each<[string, string | undefined, RegExp]>([
    ['kms:ReEncrypt', 'key', /^Unknown permission kms:ReEncrypt\.$/],
    ['kms:encrypt', 'key', /^Unknown permission kms:encrypt\.$/],
    ['kms:Encrypt', undefined, /^kms:Encrypt needs a key\.$/],
    ['kms:ListKeys', 'key', /^kms:ListKeys does not take a key\.$/],
    ['kms:RetireGrant', 'key', /^RetireGrant depends on the grant/],
  ])('of %s with the key %s is refused', async (action, key, refusal) => {
    await using at = await KmsFixture.open();
    const question = { principal: alice, action, ...(key !== undefined && { key }) };
    await expect(asked(at, question)).rejects.toThrow(refusal);
  });

  test('refuses an invalid principal or key', async () => {
    await using at = await KmsFixture.open();
    await expect(asked(at, { principal: 'alice', action: 'kms:ListKeys' })).rejects.toThrow(
      /principal/,
    );
    const key = `arn:aws:kms:us-east-1:${ACCOUNT}:key/1234abcd-12ab-34cd-56ef-1234567890ab`;
    await expect(asked(at, { principal: alice, action: 'kms:Encrypt', key })).rejects.toThrow(
      `Key '${key}' does not exist`,
    );
  });
});
