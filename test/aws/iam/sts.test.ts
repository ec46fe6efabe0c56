import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { seedPrincipals } from '../../../src/auth/directory/seed.js';
import { readPrincipal, type Principal } from '../../../src/auth/principal.js';
import { newTestAccountKeyId } from '../../../src/core/ids.js';
import {
  ACCOUNT,
  ALICE,
  iamPrincipal,
  OTHER_ACCOUNT,
  policy,
  PrincipalsFixture,
  ROOT,
  trusting,
} from '../../support/aws/principals-fixture.js';

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open();
  await fixture.call('CreateUser', { UserName: 'alice' });
});
afterEach(() => fixture[Symbol.asyncDispose]());

const ROLE = `arn:aws:iam::${ACCOUNT}:role/reader`;
const SESSION = `arn:aws:sts::${ACCOUNT}:assumed-role/reader/one`;
const MALLORY = iamPrincipal('user/mallory', OTHER_ACCOUNT);
const OTHER_ROOT = iamPrincipal('root', OTHER_ACCOUNT);
const assume = { RoleArn: ROLE, RoleSessionName: 'one' };
const denied = (who: string, action = 'sts:AssumeRole'): string =>
  `AccessDeniedException: User: ${who} is not authorized to perform: ${action} ` +
  `on resource: ${ROLE}`;

const role = (trust: string, more: object = {}): Promise<unknown> =>
  fixture.call('CreateRole', {
    RoleName: 'reader',
    AssumeRolePolicyDocument: trust,
    ...more,
  });
const userPolicy = (text: string, UserName = 'alice', principal = ROOT): Promise<unknown> =>
  fixture.call('PutUserPolicy', { UserName, PolicyName: 'p', PolicyDocument: text }, principal);

/** Assumes a role and returns the principal of its credentials. */
async function assumed(params: object = {}, principal: Principal = ALICE): Promise<Principal> {
  const { Credentials } = await fixture.call('AssumeRole', { ...assume, ...params }, principal);
  const { AccessKeyId, SessionToken } = Credentials as unknown as Record<string, string>;
  const key = fixture.sessions.find(AccessKeyId ?? '', SessionToken ?? '');
  if (!key) throw new Error('no session');
  return key.principal;
}

describe('GetCallerIdentity', () => {
  test('identifies the root, a user and a session, regardless of policies', async () => {
    const deny = policy('*').replace('Allow', 'Deny');
    await userPolicy(deny);
    await role(trusting(ALICE.arn));
    const { directory } = fixture;
    expect(await fixture.call('GetCallerIdentity')).toEqual({
      UserId: ACCOUNT,
      Account: ACCOUNT,
      Arn: ROOT.arn,
    });
    expect(await fixture.call('GetCallerIdentity', {}, ALICE)).toMatchObject({
      UserId: directory.user(ACCOUNT, 'alice')?.id,
    });
    const session = readPrincipal(SESSION);
    expect(await fixture.call('GetCallerIdentity', {}, session)).toEqual({
      UserId: `${directory.role(ACCOUNT, 'reader')?.id}:one`,
      Account: ACCOUNT,
      Arn: SESSION,
    });
  });
});

describe('AssumeRole', () => {
  test('needs no identity-based permission if the trust policy names the principal', async () => {
    await role(trusting(ALICE.arn));
    const answer = await fixture.call('AssumeRole', assume, ALICE);
    expect(answer).toMatchObject({
      Credentials: {
        AccessKeyId: expect.stringMatching(/^ASIA/) as string,
        Expiration: new Date(fixture.time.real + 3_600_000),
      },
      AssumedRoleUser: {
        Arn: SESSION,
        AssumedRoleId: `${fixture.directory.role(ACCOUNT, 'reader')?.id}:one`,
      },
    });
  });

  test('needs an identity-based permission if the trust policy names only the account', async () => {
    await role(trusting(ACCOUNT));
    expect(await fixture.refused('AssumeRole', assume, ALICE)).toBe(
      `${denied(ALICE.arn)} because no identity-based policy allows the sts:AssumeRole action`,
    );
    await userPolicy(policy('sts:AssumeRole', { Resource: ROLE }));
    expect((await assumed()).arn).toBe(SESSION);
  });

  test('from another account needs both policies', async () => {
    await fixture.call('CreateUser', { UserName: 'mallory' }, OTHER_ROOT);
    await role(trusting(ACCOUNT));
    const allowing = policy('sts:AssumeRole');
    await userPolicy(allowing, 'mallory', OTHER_ROOT);
    expect(await fixture.refused('AssumeRole', assume, MALLORY)).toContain(denied(MALLORY.arn));
    await fixture.call('UpdateAssumeRolePolicy', {
      RoleName: 'reader',
      PolicyDocument: trusting(MALLORY.arn),
    });
    expect((await assumed({}, MALLORY)).account).toBe(ACCOUNT);
    await fixture.call('DeleteUserPolicy', { UserName: 'mallory', PolicyName: 'p' }, OTHER_ROOT);
    expect(await fixture.refused('AssumeRole', assume, MALLORY)).toContain(denied(MALLORY.arn));
  });

  test('needs the external id that the role requires', async () => {
    const Condition = { StringEquals: { 'sts:ExternalId': 'secret-7' } };
    await role(trusting(ALICE.arn, { Condition }));
    for (const more of [{}, { ExternalId: 'secret-8' }]) {
      const refused = await fixture.refused('AssumeRole', { ...assume, ...more }, ALICE);
      expect(refused).toContain(denied(ALICE.arn));
    }
    expect((await assumed({ ExternalId: 'secret-7' })).arn).toBe(SESSION);
  });

  test('sets tags if the trust policy allows it', async () => {
    await role(trusting(ALICE.arn));
    const Tags = [{ Key: 'team', Value: 'blue' }];
    expect(await fixture.refused('AssumeRole', { ...assume, Tags }, ALICE)).toContain(
      denied(ALICE.arn, 'sts:TagSession'),
    );
    await fixture.call('UpdateAssumeRolePolicy', {
      RoleName: 'reader',
      PolicyDocument: trusting(ALICE.arn, { Action: ['sts:AssumeRole', 'sts:TagSession'] }),
    });
    const principal = await assumed({ Tags });
    expect(fixture.directory.of(principal).tags).toEqual(new Map([['team', 'blue']]));
  });

  test('restricts the session with a session policy', async () => {
    await role(trusting(ALICE.arn));
    const PolicyDocument = policy('iam:*');
    await fixture.call('PutRolePolicy', { RoleName: 'reader', PolicyName: 'p', PolicyDocument });
    const principal = await assumed({ Policy: policy('iam:ListUsers') });
    await fixture.call('ListUsers', {}, principal);
    expect(await fixture.refused('ListRoles', {}, principal)).toMatch(/session policy/);
    await fixture.call('ListRoles', {}, await assumed());
    const malformed = await fixture.refused('AssumeRole', { ...assume, Policy: '{' }, ALICE);
    expect(malformed).toMatch(/^MalformedPolicyDocumentException/);
  });

  test('is refused for the account root, for unknown roles, and with MFA', async () => {
    await role(trusting(ACCOUNT));
    expect(await fixture.refused('AssumeRole', assume)).toMatch(
      /^AccessDeniedException: Roles may not be assumed by root accounts\. .* an IAM user/,
    );
    const RoleArn = `${ROLE}s`;
    const missing = await fixture.refused('AssumeRole', { ...assume, RoleArn }, ALICE);
    expect(missing).toMatch(
      /^AccessDeniedException: User: .*sts:AssumeRole on resource: .*readers/,
    );
    const device = { SerialNumber: 'arn:aws:iam::1:mfa/x', TokenCode: '123456' };
    expect(await fixture.refused('AssumeRole', { ...assume, ...device }, ALICE)).toMatch(
      /^AccessDeniedException: MultiFactorAuthentication failed/,
    );
  });

  test("limits the duration to the role's maximum, and to one hour when roles are chained", async () => {
    await role(trusting([ALICE.arn, ROLE]), { MaxSessionDuration: 7_200 });
    const max =
      'ValidationException: The requested DurationSeconds exceeds the MaxSessionDuration ' +
      'set for this role.';
    const seconds = (DurationSeconds: number): object => ({ ...assume, DurationSeconds });
    expect(await fixture.refused('AssumeRole', seconds(7_201), ALICE)).toBe(max);
    const principal = await assumed({ DurationSeconds: 7_200 });
    expect(await fixture.refused('AssumeRole', seconds(3_601), principal)).toMatch(/role chaining/);
    expect((await assumed({ DurationSeconds: 3_600 }, principal)).arn).toBe(SESSION);
    for (const wrong of [899, 43_201]) {
      expect(await fixture.refused('AssumeRole', seconds(wrong), ALICE)).toMatch(
        /^ValidationException: 1 validation error detected: Value '\d+' at 'durationSeconds'/,
      );
    }
  });
});

describe('GetSessionToken', () => {
  test('returns user credentials that cannot call IAM', async () => {
    await userPolicy(policy('iam:*'));
    const { Credentials } = await fixture.call('GetSessionToken', {}, ALICE);
    const { AccessKeyId, SessionToken } = Credentials as unknown as Record<string, string>;
    const key = fixture.sessions.find(AccessKeyId ?? '', SessionToken ?? '');
    expect(key?.principal.arn).toBe(ALICE.arn);
    expect(await fixture.refused('ListUsers', {}, key?.principal)).toMatch(
      /^UnrecognizedClientException/,
    );
    expect(await fixture.refused('GetSessionToken', {}, key?.principal)).toBe(
      'AccessDeniedException: Cannot call GetSessionToken with session credentials',
    );
  });
});

test.for([0, 301, 700, 4_096])('a token has the MinimumSessionTokenSize of %i', async (size) => {
  await role(trusting(ALICE.arn));
  for (const [action, params] of [
    ['AssumeRole', assume],
    ['GetSessionToken', {}],
  ] as const) {
    const answer = await fixture.call(action, { ...params, MinimumSessionTokenSize: size }, ALICE);
    const { AccessKeyId, SessionToken } = answer.Credentials;
    expect(answer.SessionTokenSize).toBe(SessionToken.length);
    expect(SessionToken.length).toBeGreaterThanOrEqual(size);
    expect(SessionToken.length).toBeLessThanOrEqual(4_096);
    expect(answer.SessionTokenUtilization === 100).toBe(size === 4_096);
    expect(fixture.sessions.find(AccessKeyId, SessionToken)).toBeDefined();
    expect(
      await fixture.refused(action, { ...params, MinimumSessionTokenSize: 4_097 }, ALICE),
    ).toMatch(/^Validation/);
  }
});

test.each([
  ['the built-in key', 'test', ROOT, ACCOUNT, /^assumed$/],
  ["a kit's key", `AKIAKEYSPAN${ACCOUNT}KIT`, ROOT, ACCOUNT, /^assumed$/],
  ["the key of a test's account", newTestAccountKeyId(), OTHER_ROOT, OTHER_ACCOUNT, /^assumed$/],
  ['the built-in key, untrusted', 'test', ROOT, OTHER_ACCOUNT, /is not authorized/],
  ['the built-in key, where only a user is trusted', 'test', ROOT, ALICE.arn, /is not authorized/],
  ['a seeded key', 'AKIDROOT', ROOT, ACCOUNT, /by root accounts/],
])('a root assumes a role with %s', async (_, key, root, trusted, expected) => {
  const roots = [{ account: ACCOUNT, accessKeys: [{ id: 'AKIDROOT', secret: 'of-the-root' }] }];
  await seedPrincipals(fixture.directory, { roots }, 1_900_000_000);
  await role(trusting(trusted));
  const assuming = fixture.call('AssumeRole', assume, root, key);
  expect(await assuming.then(() => 'assumed', String)).toMatch(expected);
});

test('the account root may assume roles when any credentials are accepted', async () => {
  await using open = await PrincipalsFixture.open({ rootMayAssume: true });
  const AssumeRolePolicyDocument = trusting(ACCOUNT);
  await open.call('CreateRole', { RoleName: 'reader', AssumeRolePolicyDocument });
  expect(await open.call('AssumeRole', assume)).toMatchObject({
    AssumedRoleUser: { Arn: SESSION },
  });
});

describe('a chained session', () => {
  const SECOND = `arn:aws:iam::${ACCOUNT}:role/second`;
  const ALL = ['sts:AssumeRole', 'sts:TagSession', 'sts:SetSourceIdentity'];
  const Tags = [
    { Key: 'Team', Value: 'blue' },
    { Key: 'stage', Value: 'test' },
  ];
  const second = (params: object = {}): object => ({ RoleArn: SECOND, ...params });
  const trustSecond = (Action: string[], more: object = {}): Promise<unknown> =>
    fixture.call('UpdateAssumeRolePolicy', {
      RoleName: 'second',
      PolicyDocument: trusting(ROLE, { Action, ...more }),
    });
  beforeEach(async () => {
    await role(trusting(ALICE.arn, { Action: ALL }));
    const AssumeRolePolicyDocument = trusting(ROLE, { Action: ALL });
    const own = [{ Key: 'TEAM', Value: 'of the role' }];
    await fixture.call('CreateRole', { RoleName: 'second', AssumeRolePolicyDocument, Tags: own });
  });

  test('inherits transitive tags', async () => {
    const first = await assumed({ Tags, TransitiveTagKeys: ['team'] });
    let principal = first;
    for (const RoleSessionName of ['two', 'three']) {
      principal = await assumed(second({ RoleSessionName }), principal);
      expect(fixture.directory.of(principal).tags).toEqual(new Map([['Team', 'blue']]));
      await fixture.call('UpdateAssumeRolePolicy', {
        RoleName: 'second',
        PolicyDocument: trusting([ROLE, SECOND], { Action: ALL }),
      });
    }
    const more = await assumed(second({ Tags: [{ Key: 'x', Value: 'y' }] }), first);
    expect(fixture.directory.of(more).tags).toEqual(
      new Map([
        ['Team', 'blue'],
        ['x', 'y'],
      ]),
    );
  });

  test.each([
    [{ Tags: [{ Key: 'TEAM', Value: 'red' }] }, /^One of the specified transitive tag keys can't/],
    [{ TransitiveTagKeys: ['team'] }, /^One of the specified transitive tag keys can't be set/],
    [{ TransitiveTagKeys: ['stage'] }, /^The specified transitive tag key must be included in the/],
    [{ Tags: [...Tags, { Key: 'Stage', Value: 'x' }] }, /^Duplicate tag keys found\. Please note/],
    [{ Tags: [{ Key: 'AWS:x', Value: 'y' }] }, /^aws: prefixed tag key names are not allowed/],
  ])('refuses conflicting or invalid tags: %j', async (params, expectedMessage) => {
    const principal = await assumed({ Tags: [Tags[0]], TransitiveTagKeys: ['Team'] });
    const refused = await fixture.refused(
      'AssumeRole',
      { ...assume, ...second(params) },
      principal,
    );
    const [code, message] = refused.split(/: (.*)/s);
    expect([code, message]).toEqual([
      'InvalidParameterValue',
      expect.stringMatching(expectedMessage),
    ]);
  });

  test('needs permission to tag even for inherited tags', async () => {
    const principal = await assumed({ Tags, TransitiveTagKeys: ['Team'] });
    await trustSecond(['sts:AssumeRole']);
    const params = { ...assume, ...second() };
    expect(await fixture.refused('AssumeRole', params, principal)).toMatch(
      /^AccessDeniedException: .* to perform: sts:TagSession on resource: .*role\/second/,
    );
    const Condition = { 'ForAllValues:StringEquals': { 'aws:TagKeys': ['Team'] } };
    await trustSecond(ALL, { Condition });
    await assumed(second(), principal);
    const more = { ...params, Tags: [{ Key: 'x', Value: 'y' }] };
    expect(await fixture.refused('AssumeRole', more, principal)).toMatch(/^AccessDenied/);
  });

  test('inherits the source identity, which cannot change', async () => {
    const SourceIdentity = 'alice@example';
    await fixture.call('UpdateAssumeRolePolicy', {
      RoleName: 'reader',
      PolicyDocument: trusting(ALICE.arn),
    });
    const params = { ...assume, SourceIdentity };
    expect(await fixture.refused('AssumeRole', params, ALICE)).toContain(
      denied(ALICE.arn, 'sts:SetSourceIdentity'),
    );
    const Condition = { StringEquals: { 'sts:SourceIdentity': SourceIdentity } };
    await fixture.call('UpdateAssumeRolePolicy', {
      RoleName: 'reader',
      PolicyDocument: trusting(ALICE.arn, { Action: ALL, Condition }),
    });
    const other = { ...assume, SourceIdentity: 'bob' };
    expect(await fixture.refused('AssumeRole', other, ALICE)).toMatch(/^AccessDenied/);
    expect(await fixture.call('AssumeRole', params, ALICE)).toMatchObject({ SourceIdentity });
    const principal = await assumed({ SourceIdentity });
    const chained = { ...assume, ...second() };
    const answer = await fixture.call('AssumeRole', chained, principal);
    expect(answer).toMatchObject({ SourceIdentity });
    const changed = { ...chained, SourceIdentity: 'bob' };
    expect(await fixture.refused('AssumeRole', changed, principal)).toBe(
      'ValidationException: The source identity is already set for this assume role session',
    );
    await trustSecond(['sts:AssumeRole']);
    expect(await fixture.refused('AssumeRole', chained, principal)).toContain(
      'to perform: sts:SetSourceIdentity',
    );
  });

  test('is visible to policy conditions', async () => {
    const PolicyDocument = policy('iam:ListUsers', {
      Condition: {
        StringEquals: { 'aws:SourceIdentity': 'alice', 'aws:PrincipalTag/team': 'blue' },
      },
    });
    for (const RoleName of ['reader', 'second']) {
      await fixture.call('PutRolePolicy', { RoleName, PolicyName: 'p', PolicyDocument });
    }
    const marks = { SourceIdentity: 'alice', Tags, TransitiveTagKeys: ['Team'] };
    const principal = await assumed(marks);
    await fixture.call('ListUsers', {}, principal);
    await fixture.call('ListUsers', {}, await assumed(second(), principal));
    expect(await fixture.refused('ListUsers', {}, await assumed({ Tags }))).toMatch(
      /^AccessDenied/,
    );
  });
});
