import { describe, expect, test } from 'vitest';
import type { IamIdentity } from '../../../src/auth/policies/identities.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import { KMS_ACTIONS, type KmsAction } from '../../../src/protocol/aws/kms.js';
import type { KmsCaller } from '../../../src/aws/kms/requests/request.js';
import { CONSOLE_POLICY } from '../../support/kms/console-policy.js';
import {
  EXAMPLES,
  exampleRequest,
  WRONG_KEY_KIND,
  setScene,
  type KeyScene,
} from '../../support/kms/key-scene.js';
import {
  makeCaller,
  KmsFixture,
  makePolicy,
  REGION,
  undisclosed,
} from '../../support/kms/kms-fixture.js';
import { minimalParams } from '../../support/aws/minimal-params.js';

const OWN = '123456789012';
const OTHER = '444455556666';
const iam = (name: string, account = OWN): string => `arn:aws:iam::${account}:${name}`;
const ROOT = makeCaller(iam('root'));

const statement = (Effect: string, Action: string | string[]): object => ({
  Effect,
  Action,
  Resource: '*',
});
const identity = (...statements: object[]): Partial<IamIdentity> => ({
  policies: [parsePolicy(makePolicy(...statements), 'identity')],
});
const EVERYTHING = statement('Allow', 'kms:*');

interface Role {
  readonly caller: KmsCaller;
  /** the caller's identity policies and tags; none by default */
  readonly identity?: Partial<IamIdentity>;
  /** the policy of the keys under test; the console's by default */
  readonly policy?: string;
}

const named = (name: string, account = OWN): KmsCaller => makeCaller(iam(name, account));

/** The callers, keyed by the column names of the tables. */
const ROLES = {
  root: { caller: ROOT },
  adm: { caller: named('user/keyadmin') },
  user: { caller: named('user/keyuser') },
  // the key user, calling through EC2
  via: {
    caller: {
      ...named('user/keyuser'),
      origin: { viaService: `ec2.${REGION}.amazonaws.com` },
    },
  },
  none: { caller: named('user/nobody') },
  dele: { caller: named('user/delegate'), identity: identity(EVERYTHING) },
  // allows everything, but explicitly denies the harmful actions
  care: {
    caller: named('user/careful'),
    identity: identity(
      EVERYTHING,
      statement('Deny', ['kms:Decrypt', 'kms:ReEncrypt*', 'kms:Schedule*', 'kms:R*Grant']),
    ),
  },
  sess: {
    caller: makeCaller(`arn:aws:sts::${OWN}:assumed-role/Deploy/one`),
    identity: identity(
      statement('Allow', ['kms:Encrypt', 'kms:Decrypt', 'kms:DescribeKey', 'kms:ListKeys']),
    ),
  },
  // has a grant for Encrypt, Decrypt, DescribeKey, CreateGrant and RetireGrant
  gran: { caller: named('user/gran') },
  ext1: { caller: named('root', OTHER) },
  ext2: { caller: named('user/foreigner', OTHER), identity: identity(EVERYTHING) },
} satisfies Record<string, Role>;

/**
 * The expected outcome of each request.
 *
 * Cells:
 * - `ok`: it succeeds.
 * - `iam`: no identity-based policy allows it.
 * - `key`: no resource-based policy allows it.
 * - `deny`: an identity-based policy explicitly denies it.
 * - `ret`: nothing allows the caller to retire the grant.
 * - `gone`: the caller's account has no such key or alias.
 *
 * Columns:
 * - root: always allowed by the first statement.
 * - adm, user, none: have no identity policies. Whatever the key policy does not grant them by name
 *   is left to IAM, which allows nothing.
 * - via: the key user, calling through a service.
 * - dele: IAM allows everything, and the first statement delegates to IAM.
 * - care: the same, but an explicit deny wins.
 * - sess: has what IAM allows its role.
 * - gran: has what its grant lists, and may create grants for no more than that.
 * - ext1, ext2: the root and a user of another account that the key policy does not name, so their
 *   IAM permissions do not help.
 *
 * Rules:
 * - A: administrators manage the key.
 * - U: users use the key.
 * - S: users manage grants when calling through a service.
 * - AU, AS: both statements allow the action.
 * - N: only the first statement allows it.
 * - I: involves no key, so only the caller's account decides.
 * - L: an alias needs IAM permission as well as the key's, and is looked up in the caller's
 *   account.
 * - G: the grant, and IAM in the key's account, decide who may retire it.
 */
const CONSOLE = `
action                              root adm  user via  none dele care sess gran ext1 ext2 rule
CancelKeyDeletion                   ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
CreateAlias                         ok   iam  iam  iam  iam  ok   ok   iam  iam  gone gone L
CreateGrant                         ok   ok   iam  ok   iam  ok   ok   iam  ok   key  key  AS
CreateKey                           ok   iam  iam  iam  iam  ok   ok   iam  iam  ok   ok   I
Decapsulate                         ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
Decrypt                             ok   iam  ok   ok   iam  ok   deny ok   ok   key  key  U
DeleteAlias                         ok   iam  iam  iam  iam  ok   ok   iam  iam  gone gone L
DeleteImportedKeyMaterial           ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
DeriveSharedSecret                  ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
DescribeKey                         ok   ok   ok   ok   iam  ok   ok   ok   ok   key  key  AU
DisableKey                          ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
DisableKeyRotation                  ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
EnableKey                           ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
EnableKeyRotation                   ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
Encapsulate                         ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
Encrypt                             ok   iam  ok   ok   iam  ok   ok   ok   ok   key  key  U
GenerateDataKey                     ok   iam  ok   ok   iam  ok   ok   iam  iam  key  key  U
GenerateDataKeyPair                 ok   iam  ok   ok   iam  ok   ok   iam  iam  key  key  U
GenerateDataKeyPairWithoutPlaintext ok   iam  ok   ok   iam  ok   ok   iam  iam  key  key  U
GenerateDataKeyWithoutPlaintext     ok   iam  ok   ok   iam  ok   ok   iam  iam  key  key  U
GenerateMac                         ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
GenerateRandom                      ok   iam  iam  iam  iam  ok   ok   iam  iam  ok   ok   I
GetKeyLastUsage                     ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
GetKeyPolicy                        ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
GetKeyRotationStatus                ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
GetParametersForImport              ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
GetPublicKey                        ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
ImportKeyMaterial                   ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
ListAliases                         ok   iam  iam  iam  iam  ok   ok   iam  iam  ok   ok   I
ListGrants                          ok   ok   iam  ok   iam  ok   ok   iam  iam  key  key  AS
ListKeyPolicies                     ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
ListKeyRotations                    ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
ListKeys                            ok   iam  iam  iam  iam  ok   ok   ok   iam  ok   ok   I
ListResourceTags                    ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
ListRetirableGrants                 ok   iam  iam  iam  iam  ok   ok   iam  iam  ok   ok   I
PutKeyPolicy                        ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
ReEncrypt                           ok   iam  ok   ok   iam  ok   deny iam  iam  key  key  U
ReplicateKey                        ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
RetireGrant                         ok   ret  ret  ret  ret  ok   deny ret  ok   ret  ret  G
RevokeGrant                         ok   ok   iam  ok   iam  ok   deny iam  iam  key  key  AS
RotateKeyOnDemand                   ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
ScheduleKeyDeletion                 ok   ok   iam  iam  iam  ok   deny iam  iam  key  key  A
Sign                                ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
TagResource                         ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
UntagResource                       ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
UpdateAlias                         ok   iam  iam  iam  iam  ok   ok   iam  iam  gone gone L
UpdateKeyDescription                ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
UpdatePrimaryRegion                 ok   ok   iam  iam  iam  ok   ok   iam  iam  key  key  A
Verify                              ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
VerifyMac                           ok   iam  iam  iam  iam  ok   ok   iam  iam  key  key  N
`;

/** Key policies of the first account that give access to the second account. */
const SHARED_ACTIONS = [
  'kms:Encrypt',
  'kms:Decrypt',
  'kms:ReEncrypt*',
  'kms:GenerateDataKey*',
  'kms:DescribeKey',
];
const withFifth = (AWS: string, Action: string | string[]): string => {
  const policy = JSON.parse(CONSOLE_POLICY) as { Statement: object[] };
  const fifth = {
    Sid: 'Allow an external account to use this KMS key',
    Effect: 'Allow',
    Principal: { AWS },
    Action,
    Resource: '*',
  };
  return JSON.stringify({ ...policy, Statement: [...policy.Statement, fifth] });
};
const ACCOUNT_MAY = withFifth(iam('root', OTHER), SHARED_ACTIONS);
const PARTNER_MAY = withFifth(iam('user/partner', OTHER), SHARED_ACTIONS);
const ACCOUNT_MAY_ALL = withFifth(iam('root', OTHER), 'kms:*');

const PARTNER = named('user/partner', OTHER);
const ENCRYPTING = identity(statement('Allow', 'kms:Encrypt'));
const OTHER_ROOT = named('root', OTHER);

const EXTERNAL_ROLES = {
  // the fifth statement names the other account; the callers are its root and users whom IAM allows
  // everything, only Encrypt, or nothing
  root: { caller: OTHER_ROOT, policy: ACCOUNT_MAY },
  full: { caller: PARTNER, identity: identity(EVERYTHING), policy: ACCOUNT_MAY },
  part: { caller: PARTNER, identity: ENCRYPTING, policy: ACCOUNT_MAY },
  none: { caller: PARTNER, policy: ACCOUNT_MAY },
  // the statement names one user; the callers are that user with and without IAM permission,
  // another user with it, and the root
  nful: { caller: PARTNER, identity: identity(EVERYTHING), policy: PARTNER_MAY },
  nnon: { caller: PARTNER, policy: PARTNER_MAY },
  nfor: {
    caller: named('user/foreigner', OTHER),
    identity: identity(EVERYTHING),
    policy: PARTNER_MAY,
  },
  nroo: { caller: OTHER_ROOT, policy: PARTNER_MAY },
  // the statement names the other account and allows kms:*; the caller is its root
  alls: { caller: OTHER_ROOT, policy: ACCOUNT_MAY_ALL },
} satisfies Record<string, Role>;

/**
 * Like CONSOLE, for callers from another account.
 *
 * Rules:
 * - B: both sides must allow it. The key policy must allow the account or the user, and that
 *   account's IAM must allow the user.
 * - K: the key policy does not allow it, except in the last column.
 * - O: works only within one account, whatever the key policy says.
 * - I, L, G: as above.
 */
const EXTERNAL = `
action                              root full part none nful nnon nfor nroo alls rule
CancelKeyDeletion                   key  key  key  key  key  key  key  key  key  O
CreateAlias                         gone gone gone gone gone gone gone gone gone L
CreateGrant                         key  key  key  key  key  key  key  key  ok   K
CreateKey                           ok   ok   iam  iam  ok   iam  ok   ok   ok   I
Decapsulate                         key  key  key  key  key  key  key  key  ok   K
Decrypt                             ok   ok   iam  iam  ok   iam  key  key  ok   B
DeleteAlias                         gone gone gone gone gone gone gone gone gone L
DeleteImportedKeyMaterial           key  key  key  key  key  key  key  key  key  O
DeriveSharedSecret                  key  key  key  key  key  key  key  key  ok   K
DescribeKey                         ok   ok   iam  iam  ok   iam  key  key  ok   B
DisableKey                          key  key  key  key  key  key  key  key  key  O
DisableKeyRotation                  key  key  key  key  key  key  key  key  key  O
EnableKey                           key  key  key  key  key  key  key  key  key  O
EnableKeyRotation                   key  key  key  key  key  key  key  key  key  O
Encapsulate                         key  key  key  key  key  key  key  key  ok   K
Encrypt                             ok   ok   ok   iam  ok   iam  key  key  ok   B
GenerateDataKey                     ok   ok   iam  iam  ok   iam  key  key  ok   B
GenerateDataKeyPair                 ok   ok   iam  iam  ok   iam  key  key  ok   B
GenerateDataKeyPairWithoutPlaintext ok   ok   iam  iam  ok   iam  key  key  ok   B
GenerateDataKeyWithoutPlaintext     ok   ok   iam  iam  ok   iam  key  key  ok   B
GenerateMac                         key  key  key  key  key  key  key  key  ok   K
GenerateRandom                      ok   ok   iam  iam  ok   iam  ok   ok   ok   I
GetKeyLastUsage                     key  key  key  key  key  key  key  key  key  O
GetKeyPolicy                        key  key  key  key  key  key  key  key  key  O
GetKeyRotationStatus                key  key  key  key  key  key  key  key  ok   K
GetParametersForImport              key  key  key  key  key  key  key  key  key  O
GetPublicKey                        key  key  key  key  key  key  key  key  ok   K
ImportKeyMaterial                   key  key  key  key  key  key  key  key  key  O
ListAliases                         ok   ok   iam  iam  ok   iam  ok   ok   ok   I
ListGrants                          key  key  key  key  key  key  key  key  ok   K
ListKeyPolicies                     key  key  key  key  key  key  key  key  key  O
ListKeyRotations                    key  key  key  key  key  key  key  key  key  O
ListKeys                            ok   ok   iam  iam  ok   iam  ok   ok   ok   I
ListResourceTags                    key  key  key  key  key  key  key  key  key  O
ListRetirableGrants                 ok   ok   iam  iam  ok   iam  ok   ok   ok   I
PutKeyPolicy                        key  key  key  key  key  key  key  key  key  O
ReEncrypt                           ok   ok   iam  iam  ok   iam  key  key  ok   B
ReplicateKey                        key  key  key  key  key  key  key  key  key  O
RetireGrant                         ret  ret  ret  ret  ret  ret  ret  ret  ret  G
RevokeGrant                         key  key  key  key  key  key  key  key  ok   K
RotateKeyOnDemand                   key  key  key  key  key  key  key  key  key  O
ScheduleKeyDeletion                 key  key  key  key  key  key  key  key  key  O
Sign                                key  key  key  key  key  key  key  key  ok   K
TagResource                         key  key  key  key  key  key  key  key  key  O
UntagResource                       key  key  key  key  key  key  key  key  key  O
UpdateAlias                         gone gone gone gone gone gone gone gone gone L
UpdateKeyDescription                key  key  key  key  key  key  key  key  key  O
UpdatePrimaryRegion                 key  key  key  key  key  key  key  key  key  O
Verify                              key  key  key  key  key  key  key  key  ok   K
VerifyMac                           key  key  key  key  key  key  key  key  ok   K
`;

const GRANT = {
  GranteePrincipal: iam('user/gran'),
  Operations: ['Encrypt', 'Decrypt', 'DescribeKey', 'CreateGrant', 'RetireGrant'],
};

type Table = ReadonlyMap<KmsAction, ReadonlyMap<string, string>>;

/** Parses a table into a map by action, then by column. */
function readTable(text: string): Table {
  const [head = [], ...rows] = text
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/ +/));
  return new Map(
    rows.map(([action, ...cells]) => {
      const pairs = head.slice(1, -1).map((column, at) => [column, cells[at] ?? ''] as const);
      return [action as KmsAction, new Map(pairs)];
    }),
  );
}

/** Returns the refusal message that a table cell stands for. */
function expectedMessage(cell: string, action: KmsAction, asked: Asked): string {
  const { arn } = asked.caller.principal;
  const permission = `kms:${action === 'ReEncrypt' ? 'ReEncryptFrom' : action}`;
  const who = `AccessDeniedException: User: ${arn} is not authorized to perform: ${permission}`;
  const denied = `${who} on resource: ${getResource(action, asked)}`;
  switch (cell) {
    case 'iam':
      return `${denied} because no identity-based policy allows the ${permission} action`;
    case 'key':
      // in these tables only other accounts are refused this way
      return undisclosed(asked.caller, permission);
    case 'deny':
      return `${denied} with an explicit deny in an identity-based policy`;
    case 'ret': {
      const lacking = asked.caller.principal.account === OWN ? 'identity-based policy' : 'grant';
      return `${denied} because no ${lacking} allows the ${permission} action`;
    }
    case 'gone':
      return notFoundMessage(action, asked);
    default:
      return 'done';
  }
}

interface Asked {
  readonly caller: KmsCaller;
  readonly scene: KeyScene;
}

function getResource(action: KmsAction, { caller, scene }: Asked): string {
  const { principal } = caller;
  if (action === 'ListRetirableGrants') return principal.arn;
  const on = EXAMPLES[action]?.on;
  if (on === 'key') return scene.Arn;
  return on === 'alias' ? getAlias(action, { caller, scene }) : '*';
}

function getAlias(action: KmsAction, { caller, scene }: Asked): string {
  const name = action === 'CreateAlias' ? `${scene.alias}-new` : scene.alias;
  return `arn:aws:kms:${REGION}:${caller.principal.account}:${name}`;
}

const notFoundMessage = (action: KmsAction, asked: Asked): string =>
  action === 'CreateAlias'
    ? `NotFoundException: Key '${asked.scene.Arn}' does not exist`
    : `NotFoundException: Alias ${getAlias(action, asked)} is not found.`;

async function tryAction(at: KmsFixture, action: KmsAction, params: object, caller: KmsCaller) {
  try {
    await at.call(action, params, caller);
    return 'done';
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    // allowed, but not with this kind of key or vault
    if (WRONG_KEY_KIND.test(`${code}: ${message}`)) return 'done';
    return `${code ?? 'no code'}: ${message}`;
  }
}

/** Tries every action, each on a key that no earlier action has changed. */
async function collectDecisions(
  column: string,
  role: Role,
  table: Table,
): Promise<[string, string][]> {
  const { caller, policy: Policy = CONSOLE_POLICY } = role;
  await using at = await KmsFixture.withIdentities({
    [caller.principal.arn]: role.identity ?? {},
  });
  const perform = (action: KmsAction, params: object): Promise<object> =>
    at.call(action, params, ROOT);
  const pairs: [string, string][] = [];
  let scene: KeyScene | undefined;
  for (const [action, cells] of table) {
    const { before } = EXAMPLES[action] ?? {};
    if (before) scene = undefined;
    scene ??= await setScene(perform, { Policy, grant: GRANT });
    if (before) await perform(before, { KeyId: scene.KeyId });
    const params = exampleRequest(action, scene, { who: caller.principal.arn, Policy });
    const outcome = await tryAction(at, action, params, caller);
    const expected = expectedMessage(cells.get(column) ?? '', action, { caller, scene });
    pairs.push([`${action}: ${outcome}`, `${action}: ${expected}`]);
    // a refused request changes nothing, so its key can be reused
    if (before || outcome === 'done') scene = undefined;
  }
  return pairs;
}

const TABLES: [string, Readonly<Record<string, Role>>, Table][] = [
  ["the console's policy", ROLES, readTable(CONSOLE)],
  ['with a statement for another account', EXTERNAL_ROLES, readTable(EXTERNAL)],
];

describe.each(TABLES)('%s', (_, roles, table) => {
  test.each(Object.entries(roles))('gives the expected decisions for %s', async (column, role) => {
    const pairs = await collectDecisions(column, role, table);
    expect(pairs.map(([outcome]) => outcome)).toEqual(pairs.map(([, expected]) => expected));
  });

  test('is tested with every implemented action', async () => {
    await using at = await KmsFixture.open();
    const built: string[] = [];
    for (const action of Object.keys(KMS_ACTIONS) as KmsAction[]) {
      const outcome = await tryAction(at, action, minimalParams(action), ROOT);
      // key stores belong to the account, so no key policy applies to them
      if (action.includes('CustomKeyStore')) continue;
      if (!outcome.includes('Keyspan does not support')) built.push(action);
    }
    expect([...table.keys()]).toEqual(built.toSorted());
    for (const cells of table.values()) expect([...cells.keys()]).toEqual(Object.keys(roles));
  });
});
