import { describe, expect, test } from 'vitest';
import type { Identities } from '../../../../src/auth/policies/identities.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import type { KmsCaller } from '../../../../src/aws/kms/requests/request.js';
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

const iam = (name: string, account = ACCOUNT): string => `arn:aws:iam::${account}:${name}`;
const session = (role: string, account = ACCOUNT): KmsCaller =>
  makeCaller(`arn:aws:sts::${account}:assumed-role/${role}`);
const BOB = makeCaller(iam('user/bob'));
const CAROL = makeCaller(iam('user/carol'));
const MALLORY = makeCaller(iam('user/mallory', OTHER_ACCOUNT));

/** Gives each of these principals one identity policy. */
const identities = (statements: Record<string, object>): Identities => ({
  of: ({ arn }) => {
    const statement = statements[arn];
    const policies = statement ? [parsePolicy(makePolicy(statement), 'identity')] : [];
    return { policies, tags: new Map() };
  },
});
const may = (Action: string, Effect = 'Allow'): object => ({ Effect, Action, Resource: '*' });

/** The grantee principal of a grant, a caller, and whether that caller counts as the grantee. */
const GRANTEES: [string, string, KmsCaller, boolean][] = [
  ['a user: that user', iam('user/alice'), ALICE, true],
  ['a user: another', iam('user/alice'), BOB, false],
  ['a user with a path: that user', iam('user/a/bob'), makeCaller(iam('user/a/bob')), true],
  ['a user with a path: one without', iam('user/a/bob'), BOB, false],
  ['a user: the same name elsewhere', iam('user/mallory'), MALLORY, false],
  ['a user of another account', iam('user/mallory', OTHER_ACCOUNT), MALLORY, false],
  ['a role: its session', iam('role/Deploy'), session('Deploy/1'), true],
  ['a role with a path: its session', iam('role/a/b/Deploy'), session('Deploy/1'), true],
  ['a role: the role', iam('role/a/Deploy'), makeCaller(iam('role/a/Deploy')), true],
  ['a role: a session of another', iam('role/Deploy'), session('Other/Deploy'), false],
  ['a role: one elsewhere', iam('role/Deploy'), session('Deploy/1', OTHER_ACCOUNT), false],
  ['a session: that session', session('Deploy/1').principal.arn, session('Deploy/1'), true],
  ['a session: another', session('Deploy/1').principal.arn, session('Deploy/2'), false],
  ['a session: its role', session('Deploy/1').principal.arn, makeCaller(iam('role/Deploy')), false],
  ['an account: its root', iam('root', OTHER_ACCOUNT), OTHER_ROOT, true],
  ['an account: a user that it allows', iam('root'), BOB, true],
  ['an account: a user that it does not allow', iam('root'), CAROL, false],
  ['an account: a user elsewhere', iam('root'), MALLORY, false],
];

describe('a grant to', () => {
  test.each(GRANTEES)('%s', async (_, GranteePrincipal, caller, expected) => {
    const options = { identities: identities({ [BOB.principal.arn]: may('kms:DescribeKey') }) };
    await using at = await KmsFixture.open(undefined, undefined, options);
    // the key policy does not delegate to the account, so bob's identity policy alone gives him no
    // access
    const Policy = makePolicy(allow(iam('user/admin')));
    const { Arn } = await at.createKey({ Policy, BypassPolicyLockoutSafetyCheck: true });
    const admin = makeCaller(iam('user/admin'));
    expect(await at.refused('DescribeKey', { KeyId: Arn }, caller)).toMatch(/^AccessDenied/);
    const Operations = ['DescribeKey'];
    await at.call('CreateGrant', { KeyId: Arn, GranteePrincipal, Operations }, admin);
    const describing = at.call('DescribeKey', { KeyId: Arn }, caller);
    if (expected) await describing;
    else await expect(describing).rejects.toMatchObject({ code: 'AccessDeniedException' });
  });
});

describe('a grant and policies', () => {
  test.each<[string, object | undefined, Record<string, object>]>([
    ['in the key policy', { ...allow(iam('user/alice'), 'kms:Encrypt'), Effect: 'Deny' }, {}],
    ["in the caller's policy", undefined, { [iam('user/alice')]: may('kms:Encrypt', 'Deny') }],
  ])('an explicit deny wins: %s', async (_, denied, statements) => {
    const options = { identities: identities(statements) };
    await using at = await KmsFixture.open(undefined, undefined, options);
    const Policy = makePolicy(allow(ROOT.principal.arn), ...(denied ? [denied] : []));
    const { KeyId } = await at.createKey({ Policy });
    const Operations = ['Encrypt', 'DescribeKey'];
    const GranteePrincipal = iam('user/alice');
    const { GrantToken } = await at.call('CreateGrant', { KeyId, GranteePrincipal, Operations });
    await at.call('DescribeKey', { KeyId }, ALICE);
    const encrypt = { KeyId, Plaintext: Buffer.of(1), GrantTokens: [GrantToken] };
    expect(await at.refused('Encrypt', encrypt, ALICE)).toMatch(/^AccessDenied.*explicit deny/);
  });

  test('a disabled key cannot be used through a grant', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const grant = { GranteePrincipal: iam('user/alice'), Operations: ['Encrypt'] };
    await at.call('CreateGrant', { KeyId, ...grant });
    await at.call('DisableKey', { KeyId });
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Buffer.of(1) }, ALICE)).toBe(
      `DisabledException: ${Arn} is disabled.`,
    );
  });

  test('a grant is limited to its key, and covers each side of ReEncrypt separately', async () => {
    await using at = await KmsFixture.open();
    const [from, to] = [await at.createKey(), await at.createKey()];
    const { CiphertextBlob } = await at.call('Encrypt', {
      KeyId: from.KeyId,
      Plaintext: Buffer.of(1),
    });
    const grantTo = (KeyId: string, Operations: string[]): Promise<object> =>
      at.call('CreateGrant', { KeyId, GranteePrincipal: iam('user/alice'), Operations });
    const move = { CiphertextBlob, DestinationKeyId: to.KeyId };
    await grantTo(from.KeyId, ['ReEncryptTo']);
    expect(await at.refused('ReEncrypt', move, ALICE)).toMatch(/kms:ReEncryptFrom/);
    await grantTo(from.KeyId, ['ReEncryptFrom']);
    expect(await at.refused('ReEncrypt', move, ALICE)).toMatch(/kms:ReEncryptTo/);
    await grantTo(to.KeyId, ['ReEncryptTo']);
    await at.call('ReEncrypt', move, ALICE);
  });

  test.each<[string, object]>([
    ['DescribeKey', {}],
    ['Encrypt', { Plaintext: Buffer.of(1) }],
    ['GenerateDataKey', { KeySpec: 'AES_256' }],
  ])('%s ignores an unknown token', async (name, more) => {
    await using at = await KmsFixture.open(undefined, undefined, { grantDelayMs: 60_000 });
    const action = name as 'Encrypt';
    const [{ KeyId }, other] = [await at.createKey(), await at.createKey()];
    const grant = { GranteePrincipal: iam('user/alice'), Operations: [action] };
    const own = (await at.call('CreateGrant', { KeyId, ...grant })).GrantToken;
    const foreign = (await at.call('CreateGrant', { KeyId: other.KeyId, ...grant })).GrantToken;
    const using = (...GrantTokens: string[]): object => ({ KeyId, ...more, GrantTokens });
    await at.call(action, using('wrong', foreign));
    await at.call(action, using('wrong', own), ALICE);
    expect(await at.refused(action, using(foreign), ALICE)).toMatch(/^AccessDeniedException/);
    expect(await at.refused(action, using(foreign, 'wrong'), ALICE)).toMatch(/^AccessDenied/);
    at.time.simulated += 60_000;
    await at.call(action, using('wrong'), ALICE);
  });
});

/** A session whose permissions boundary or session policy allows only DescribeKey. */
const LIMITS: [string, string, object, boolean][] = [
  ['a role: its boundary', iam('role/Deploy'), { boundary: may('kms:DescribeKey') }, false],
  ['a role: its session policy', iam('role/Deploy'), { session: may('kms:DescribeKey') }, false],
  ['a role: a wider policy', iam('role/Deploy'), { session: may('kms:*') }, true],
  ['the account: its session policy', iam('root'), { session: may('kms:DescribeKey') }, false],
  [
    'the session itself: both',
    session('Deploy/1').principal.arn,
    { boundary: may('kms:DescribeKey'), session: may('kms:DescribeKey') },
    true,
  ],
];

/**
 * IAM user guide: boundaries and session policies limit grants as they limit resource-based
 * policies.
 */
describe('session limits restrict a grant to', () => {
  test.each(LIMITS)('%s', async (_, GranteePrincipal, limits, expected) => {
    const read = (statement?: object) =>
      statement && parsePolicy(makePolicy(statement), 'identity');
    const { boundary, session: narrowed } = limits as Record<string, object>;
    const narrow = read(narrowed);
    const identity = {
      policies: [parsePolicy(makePolicy(may('kms:*')), 'identity')],
      boundary: read(boundary),
      session: narrow && [narrow],
    };
    await using at = await KmsFixture.withIdentities({
      [session('Deploy/1').principal.arn]: identity,
    });
    const { KeyId } = await at.createKey();
    const Operations = ['DescribeKey', 'Encrypt'];
    await at.call('CreateGrant', { KeyId, GranteePrincipal, Operations });
    await at.call('DescribeKey', { KeyId }, session('Deploy/1'));
    const encrypting = at.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) }, session('Deploy/1'));
    if (expected) await encrypting;
    else await expect(encrypting).rejects.toMatchObject({ code: 'AccessDeniedException' });
  });
});

test('constraints apply to the operations that they restrict', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  await at.call('CreateGrant', {
    KeyId,
    GranteePrincipal: iam('user/alice'),
    Operations: ['Encrypt', 'Decrypt', 'DescribeKey'],
    Constraints: { EncryptionContextSubset: { team: 'post' } },
  });
  const SourceArn = `arn:aws:rds:${REGION}:${ACCOUNT}:db:orders`;
  const source = { GranteePrincipal: iam('user/bob'), Operations: ['DescribeKey'] };
  await at.call('CreateGrant', { KeyId, ...source, Constraints: { SourceArn } });
  const encrypt = (EncryptionContext: object): object => ({
    KeyId,
    Plaintext: Buffer.of(1),
    EncryptionContext,
  });
  const EncryptionContext = { team: 'post', file: 'a' };
  const { CiphertextBlob } = await at.call('Encrypt', encrypt(EncryptionContext), ALICE);
  await at.call('Decrypt', { CiphertextBlob, EncryptionContext }, ALICE);
  await at.call('DescribeKey', { KeyId }, ALICE);
  expect(await at.refused('Encrypt', encrypt({}), ALICE)).toMatch(/^AccessDenied/);
  expect(await at.refused('Encrypt', encrypt({ team: 'a' }), ALICE)).toMatch(/^AccessDenied/);
  expect(await at.refused('Decrypt', { CiphertextBlob }, ALICE)).toMatch(/^AccessDenied/);
  await at.call('DescribeKey', { KeyId }, { ...BOB, origin: { sourceArn: SourceArn } });
  const other = { ...BOB, origin: { sourceArn: `${SourceArn}2` } };
  expect(await at.refused('DescribeKey', { KeyId }, other)).toMatch(/^AccessDenied/);
  expect(await at.refused('DescribeKey', { KeyId }, BOB)).toMatch(/^AccessDenied/);
});

describe('a grant created through a grant', () => {
  const Operations = ['Decrypt', 'CreateGrant', 'DescribeKey'];
  const Constraints = { EncryptionContextSubset: { team: 'post' } };
  const narrower = { Operations: ['Decrypt'], Constraints };
  const stricter = { EncryptionContextEquals: { team: 'post', file: 'a' } };

  test.each<[string, object, boolean]>([
    ['the same terms', { Operations, Constraints }, true],
    ['fewer operations', narrower, true],
    ['a stricter constraint', { ...narrower, Constraints: stricter }, true],
    ['an additional operation', { Operations: ['Decrypt', 'Encrypt'], Constraints }, false],
    ['no constraint', { Operations: ['Decrypt'] }, false],
    [
      'a different constraint',
      { ...narrower, Constraints: { EncryptionContextSubset: { team: 'a' } } },
      false,
    ],
  ])('allows %s: %j', async (_, child, expected) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const parent = { GranteePrincipal: iam('user/alice'), Operations, Constraints };
    await at.call('CreateGrant', { KeyId, ...parent });
    const made = at.call(
      'CreateGrant',
      { KeyId, GranteePrincipal: iam('user/bob'), ...child },
      ALICE,
    );
    if (expected) await made;
    else await expect(made).rejects.toMatchObject({ code: 'AccessDeniedException' });
  });

  test('needs CreateGrant in the parent, and outlives it', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const child = { KeyId, GranteePrincipal: iam('user/bob'), Operations: ['DescribeKey'] };
    const parent = { KeyId, GranteePrincipal: iam('user/alice') };
    await at.call('CreateGrant', { ...parent, Operations: ['DescribeKey'] });
    expect(await at.refused('CreateGrant', child, ALICE)).toMatch(/^AccessDenied.*CreateGrant/);
    const Operations = ['DescribeKey', 'CreateGrant'];
    const { GrantId } = await at.call('CreateGrant', { ...parent, Operations });
    await at.call('CreateGrant', child, ALICE);
    await at.call('RevokeGrant', { KeyId, GrantId });
    await at.call('DescribeKey', { KeyId }, BOB);
  });
});

const deny = { Effect: 'Deny' };
const other = OTHER_ROOT.principal.arn;

/**
 * Who may retire a grant: the grant's terms, the caller, its identity policy, and the expected
 * result.
 */
const RETIRING: [string, object, KmsCaller, object | undefined, boolean][] = [
  ['the retiring principal', { RetiringPrincipal: iam('user/carol') }, CAROL, undefined, true],
  [
    'a session of the retiring role',
    { RetiringPrincipal: iam('role/x/Deploy') },
    session('Deploy/1'),
    undefined,
    true,
  ],
  ['somebody else', { RetiringPrincipal: iam('user/carol') }, BOB, undefined, false],
  [
    'the retiring principal, when a policy denies it',
    { RetiringPrincipal: iam('user/carol') },
    CAROL,
    { ...may('kms:RetireGrant'), ...deny },
    false,
  ],
  ['the grantee', {}, ALICE, undefined, false],
  ['the grantee with RetireGrant', { Operations: ['RetireGrant'] }, ALICE, undefined, true],
  [
    'the grantee with RetireGrant, whatever the context',
    {
      Operations: ['Decrypt', 'RetireGrant'],
      Constraints: {
        EncryptionContextEquals: { a: 'b' },
        SourceArn: `arn:aws:rds:${REGION}:${ACCOUNT}:db:a`,
      },
    },
    ALICE,
    undefined,
    true,
  ],
  ["the account's root", {}, ROOT, undefined, true],
  ['a user that the account allows to retire', {}, BOB, may('kms:RetireGrant'), true],
  ['a user that the account only allows to revoke', {}, BOB, may('kms:Revoke*'), false],
  ["another account's root", {}, OTHER_ROOT, undefined, false],
  ['the retiring account', { RetiringPrincipal: other }, OTHER_ROOT, undefined, true],
  [
    'a user that the retiring account allows',
    { RetiringPrincipal: other },
    MALLORY,
    may('kms:RetireGrant'),
    true,
  ],
  [
    'a user that the retiring account does not allow',
    { RetiringPrincipal: other },
    MALLORY,
    undefined,
    false,
  ],
  ['a user that an unrelated account allows', {}, MALLORY, may('kms:RetireGrant'), false],
];

describe('a grant can be retired by', () => {
  test.each(RETIRING)('%s', async (_, given, caller, statement, expected) => {
    const statements = statement ? { [caller.principal.arn]: statement } : {};
    const options = { identities: identities(statements) };
    await using at = await KmsFixture.open(undefined, undefined, options);
    // the key policy is irrelevant here: it allows this account's users and denies the root
    const Policy = makePolicy(allow(ROOT.principal.arn), allow(iam('user/bob')), {
      ...allow(ROOT.principal.arn, 'kms:RetireGrant'),
      ...deny,
    });
    const { KeyId } = await at.createKey({ Policy });
    const grant = { GranteePrincipal: iam('user/alice'), Operations: ['Decrypt'], ...given };
    const { GrantToken } = await at.call('CreateGrant', { KeyId, ...grant });
    if (expected) {
      await at.call('RetireGrant', { GrantToken }, caller);
      return;
    }
    const isUnrelated = caller.principal.account !== ACCOUNT && !('RetiringPrincipal' in given);
    const lacking = isUnrelated ? 'grant' : 'identity-based policy';
    const why =
      statement && 'Effect' in statement && statement.Effect === 'Deny'
        ? 'with an explicit deny in an identity-based policy'
        : `because no ${lacking} allows the kms:RetireGrant action`;
    expect(await at.refused('RetireGrant', { GrantToken }, caller)).toBe(
      `AccessDeniedException: User: ${caller.principal.arn} is not authorized to perform: ` +
        `kms:RetireGrant on resource: arn:aws:kms:${REGION}:${ACCOUNT}:key/${KeyId} ${why}`,
    );
  });
});
