import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { monotonic } from '../../../../src/core/clock.js';
import { newBootId, newHsmId, newHsmKeyId } from '../../../../src/core/ids.js';
import { LIMITS } from '../../../../src/core/limits.js';
import type { ApprovalRequirement } from '../../../../src/hsm/authority/approvals.js';
import { QuorumTokens } from '../../../../src/hsm/authority/quorum-tokens.js';
import { requireApproval } from '../../../../src/hsm/operations/quorum/key-approval.js';
import {
  changePolicies,
  quorumValueError,
  replacePolicies,
} from '../../../../src/hsm/state/policies.js';
import { InProcessHsm, PASSWORDS } from '../../../support/hsm/in-process-hsm.js';
import { TokenSigner } from '../../../support/hsm/token-signer.js';
import type { SignedToken, Approval } from '../../../../src/protocol/hsm/user-schemas.js';
import { refused } from '../../../support/refusal.js';

const PASSWORD = 'Ks0ThePasswordOfAUser';
const REQUIRED = refused('HsmQuorumRequired', 'Quorum approval is required for this operation');
const WRONG = refused(
  'HsmQuorumRefused',
  'Invalid username-signature pair for quorum authorization',
);
const FAILED = refused('HsmQuorumRefused', 'Quorum Failed');
const TOO_FEW = refused(
  'HsmQuorumRefused',
  'Too few quorum approvals: currently 1 approvals, but 2 approvals required',
);

let fixture: InProcessHsm;
const signers = { admin: new TokenSigner(), admin2: new TokenSigner(), alice: new TokenSigner() };
const sessions = { admin: 0, admin2: 0, alice: 0, bob: 0 };
type Name = keyof typeof signers;

beforeAll(async () => {
  fixture = await InProcessHsm.founded();
  const before = await fixture.login('admin', PASSWORDS.admin);
  await fixture.ask('activate', { password: PASSWORD }, { session: before });
  sessions.admin = await fixture.login('admin', PASSWORD);
  const roles = { admin2: 'admin', admin3: 'admin', alice: 'crypto-user', bob: 'crypto-user' };
  for (const [username, role] of Object.entries(roles)) {
    await asAdmin('user-create', { username, role, password: PASSWORD });
  }
  for (const name of ['admin2', 'alice', 'bob'] as const) {
    sessions[name] = await fixture.login(name, PASSWORD);
  }
  for (const name of Object.keys(signers) as Name[]) await register(name);
  await asAdmin('quorum-set', { service: 'quorum', value: 2 });
  const approval = approvedBy(await newToken('admin', { service: 'quorum' }), 'admin', 'admin2');
  await asAdmin('quorum-set', { service: 'user', value: 2, approval });
});
afterAll(() => {
  fixture[Symbol.dispose]();
  for (const signer of Object.values(signers)) signer[Symbol.dispose]();
});
beforeEach(async () => {
  fixture.aheadMs = 0;
  await asAdmin('token-delete', { scope: 'all' });
});

const asAdmin: (operation: 'user-create' | (string & {}), fields: object) => Promise<unknown> = (
  operation,
  fields,
) => fixture.ask(operation as 'user-create', fields, { session: sessions.admin });

const newToken = async (name: keyof typeof sessions, fields: object): Promise<Uint8Array> =>
  (await fixture.ask('token-create', fields, { session: sessions[name] })).token;

async function register(name: Name, signer = signers[name]): Promise<unknown> {
  const token = await newToken(name, { service: 'registration' });
  const proof: SignedToken = { token, signature: signer.sign(token) };
  const fields = { publicKey: signer.der, proof };
  return await fixture.ask('user-change-quorum', fields, { session: sessions[name] });
}

const approvedBy = (data: Uint8Array, ...names: Name[]): Approval => ({
  data,
  signatures: names.map((username) => ({ username, signature: signers[username].sign(data) })),
});

let users = 0;
/** Creates a user with a name that has not been used yet. */
const create = (approval?: Approval): Promise<unknown> => {
  users += 1;
  const user = { username: `u${users}`, role: 'crypto-user', password: PASSWORD };
  return asAdmin('user-create', { ...user, ...(approval && { approval }) });
};

describe('an operation that needs M of N approvals', () => {
  test('runs once, with enough approvals', async () => {
    await expect(create()).rejects.toEqual(REQUIRED);
    const data = await newToken('admin', { service: 'user' });
    await expect(create({ data, signatures: [] })).rejects.toEqual(
      refused('HsmQuorumRefused', 'No token signatures provided'),
    );
    await expect(create(approvedBy(data, 'admin'))).rejects.toEqual(TOO_FEW);
    // two signatures from one user count as one approval
    await expect(create(approvedBy(data, 'admin', 'admin'))).rejects.toEqual(TOO_FEW);
    const approval = approvedBy(data, 'admin', 'admin2');
    expect(await create(approval)).toEqual({});
    await expect(create(approval)).rejects.toEqual(WRONG);
  });

  test('is refused with a wrong signature', async () => {
    const data = await newToken('admin', { service: 'user' });
    const right = approvedBy(data, 'admin', 'admin2');
    const [one, two] = right.signatures as [(typeof right.signatures)[0], never];
    const wrong: Approval['signatures'][] = [
      [one, { username: 'admin2', signature: one.signature }],
      [one, { username: 'admin3', signature: one.signature }],
      [one, { username: 'nobody', signature: one.signature }],
      [one, { username: 'alice', signature: signers.alice.sign(data) }],
      [one, { username: 'admin2', role: 'crypto-user', signature: signers.admin2.sign(data) }],
      [one, { username: 'admin2', signature: signers.admin2.sign(data.subarray(1)) }],
      [one, { username: 'admin2', signature: Buffer.alloc(256, 1) }],
      [one, { username: 'admin2', signature: Buffer.alloc(64, 1) }],
    ];
    for (const signatures of wrong) {
      await expect(create({ data, signatures })).rejects.toEqual(WRONG);
    }
    // none of these used the token up
    expect(await create({ data, signatures: [one, two] })).toEqual({});
  });

  test('is refused after the token has expired', async () => {
    const data = await newToken('admin', { service: 'user' });
    const approval = approvedBy(data, 'admin', 'admin2');
    fixture.aheadMs = LIMITS.quorum_token_ttl_ms + 1_000;
    await expect(create(approval)).rejects.toEqual(WRONG);
    // the expired token no longer blocks a new one
    expect(await newToken('admin', { service: 'user' })).toHaveLength(245);
  });

  test('is bound to one service, login and HSM', async () => {
    const value = { service: 'cluster', value: 1 };
    const [user, quorum] = [
      await newToken('admin', { service: 'user' }),
      await newToken('admin', { service: 'quorum' }),
    ];
    const forUser = approvedBy(user, 'admin', 'admin2');
    const forQuorum = approvedBy(quorum, 'admin', 'admin2');
    await expect(asAdmin('quorum-set', { ...value, approval: forUser })).rejects.toEqual(FAILED);
    await expect(create(forQuorum)).rejects.toEqual(FAILED);
    const both = approvedBy(Buffer.concat([user, quorum]), 'admin', 'admin2');
    await expect(create(both)).rejects.toEqual(FAILED);
    const junk = approvedBy(Buffer.concat([user, Buffer.alloc(245)]), 'admin', 'admin2');
    await expect(create(junk)).rejects.toEqual(FAILED);
    const others = await newToken('admin2', { service: 'user' });
    await expect(create(approvedBy(others, 'admin', 'admin2'))).rejects.toEqual(WRONG);
    const identity = { ...fixture.ids, hsm: newHsmId(), boot: newBootId() };
    const another = new QuorumTokens({ identity, now: monotonic });
    const session = fixture.device.session(sessions.admin) ?? expect.unreachable();
    const token = another.issue(session, 'user');
    await expect(create(approvedBy(token, 'admin', 'admin2'))).rejects.toEqual(WRONG);
    // the approval is valid when this HSM's token is sent along with that of another HSM
    const data = Buffer.concat([token, user]);
    expect(await create(approvedBy(data, 'admin', 'admin2'))).toEqual({});
    expect(await asAdmin('quorum-set', { ...value, approval: forQuorum })).toEqual({});
  });

  test('is refused after the login has ended', async () => {
    const session = await fixture.login('admin3', PASSWORD);
    const as = { session };
    const { token } = await fixture.ask('token-create', { service: 'user' }, as);
    await fixture.ask('logout', {}, as);
    expect((await fixture.ask('token-list', {})).tokens).toEqual([]);
    const again = await fixture.login('admin3', PASSWORD);
    const fields = { username: 'bob', role: 'crypto-user' };
    const approval = approvedBy(token, 'admin', 'admin2');
    const late = fixture.ask('user-delete', { ...fields, approval }, { session: again });
    await expect(late).rejects.toEqual(WRONG);
  });

  test("can be any change to a user by an admin, except a change of the admin's own password", async () => {
    const bob = { username: 'bob', role: 'crypto-user' };
    const own = { username: 'admin2', role: 'admin', password: PASSWORD };
    await expect(asAdmin('user-delete', bob)).rejects.toEqual(REQUIRED);
    const change = { ...bob, password: PASSWORD };
    await expect(asAdmin('user-change-password', change)).rejects.toEqual(REQUIRED);
    await expect(asAdmin('user-change-mfa', bob)).rejects.toEqual(REQUIRED);
    const as = { session: sessions.admin2 };
    expect(await fixture.ask('user-change-password', own, as)).toEqual({});
    for (const more of [{ deregisterMfa: true }, { deregisterQuorum: true }]) {
      const weaker = fixture.ask('user-change-password', { ...own, ...more }, as);
      await expect(weaker).rejects.toEqual(REQUIRED);
    }
    const user = { session: sessions.bob };
    expect(await fixture.ask('user-change-password', change, user)).toEqual({});
    const data = await newToken('admin', { service: 'user' });
    const approval = approvedBy(data, 'admin', 'admin2');
    // a request that fails for another reason does not use the token up
    const missing = { username: 'nobody', role: 'admin', approval };
    await expect(asAdmin('user-delete', missing)).rejects.toEqual(refused('HsmUserNotFound'));
    expect(await asAdmin('user-change-password', { ...change, approval })).toEqual({});
    sessions.bob = await fixture.login('bob', PASSWORD);
  });
});

describe('tokens', () => {
  test('a user has one token for each admin service, and any number of others', async () => {
    await newToken('admin', { service: 'user' });
    await expect(newToken('admin', { service: 'user' })).rejects.toEqual(
      refused('HsmAlreadyExists'),
    );
    await newToken('admin', { service: 'cluster' });
    await newToken('admin2', { service: 'user' });
    for (let time = 0; time < 3; time += 1) await newToken('admin', { service: 'registration' });
    const { tokens, values } = await fixture.ask('token-list', {});
    expect(values).toEqual({ user: 2, quorum: 2, cluster: 1 });
    expect(tokens.map(({ username, service }) => `${username} ${service}`)).toEqual([
      'admin user',
      'admin cluster',
      'admin2 user',
      ...Array.from({ length: 3 }, () => 'admin registration'),
    ]);
    expect(tokens[0]?.expiresInMs).toBeLessThanOrEqual(LIMITS.quorum_token_ttl_ms);
    await asAdmin('token-delete', { scope: 'user' });
    expect((await fixture.ask('token-list', {})).tokens).toHaveLength(1);
    await expect(
      fixture.ask('token-delete', { scope: 'all' }, { session: sessions.alice }),
    ).rejects.toEqual(refused('HsmRoleRefused'));
    await asAdmin('token-delete', { scope: 'all' });
    expect((await fixture.ask('token-list', {})).tokens).toEqual([]);
  });

  test('can be deleted by their owner', async () => {
    const [mine, theirs] = [
      await newToken('admin', { service: 'user' }),
      await newToken('admin2', { service: 'user' }),
    ];
    await newToken('admin', { service: 'cluster' });
    const among = Buffer.concat([mine, theirs]);
    await asAdmin('token-delete', { scope: 'user', among });
    const { tokens } = await fixture.ask('token-list', {});
    expect(tokens).toMatchObject([
      { username: 'admin2', service: 'user' },
      { username: 'admin', service: 'cluster' },
    ]);
    await asAdmin('token-delete', { scope: 'all', among: Buffer.alloc(245) });
    expect((await fixture.ask('token-list', {})).tokens).toHaveLength(2);
  });

  test('are limited to the services of a role', async () => {
    for (const service of ['key-usage', 'key-management']) {
      const fields = { service, key: newHsmKeyId() };
      await expect(newToken('admin', fields)).rejects.toEqual(refused('HsmRoleRefused'));
      await expect(newToken('alice', fields)).rejects.toEqual(refused('HsmKeyNotFound'));
      await expect(newToken('alice', { service })).rejects.toEqual(refused('HsmBadFrame'));
    }
    for (const service of ['user', 'quorum', 'cluster']) {
      await expect(newToken('alice', { service })).rejects.toEqual(refused('HsmRoleRefused'));
    }
  });

  test('are limited in number, until some expire', async () => {
    const ask = (): Promise<Uint8Array> => newToken('bob', { service: 'registration' });
    for (let count = 0; count < LIMITS.quorum_tokens_max; count += 1) await ask();
    await expect(ask()).rejects.toEqual(refused('HsmBusy'));
    fixture.aheadMs = LIMITS.quorum_token_ttl_ms + 1_000;
    await ask();
    expect((await fixture.ask('token-list', {})).tokens).toHaveLength(1);
  });
});

describe('keys', () => {
  const owner = 'bob';
  const reference = newHsmKeyId();
  const need = (approvals: number, sharedWith = ['alice']): ApprovalRequirement => ({
    service: 'key-usage',
    key: { reference, owner, sharedWith },
    approvals,
  });
  /** issues a token as `token-create` would for a key on this HSM */
  function given(service: 'key-usage' | 'key-management', key: string): Approval {
    const session = fixture.device.session(sessions.bob) ?? expect.unreachable();
    const data = fixture.device.tokens.issue(session, service, key);
    return approvedBy(data, 'alice');
  }
  const asked = (what: ApprovalRequirement, approval?: Approval) => (): void => {
    const session = fixture.device.session(sessions.bob) ?? expect.unreachable();
    requireApproval(fixture.device, session, what, approval);
  };

  test('need no approvals if the quorum value is at most 1', () => {
    expect(asked(need(0))).not.toThrow();
    expect(asked(need(1))).not.toThrow();
    expect(asked(need(2))).toThrow(FAILED);
  });

  test('are approved by their owner and users with whom they are shared', () => {
    const { alice } = signers;
    const two = (approval: Approval, username: string): Approval => ({
      ...approval,
      signatures: [...approval.signatures, { username, signature: alice.sign(approval.data) }],
    });
    expect(asked(need(2), given('key-usage', reference))).toThrow(TOO_FEW);
    expect(asked(need(2), two(given('key-usage', reference), 'bob'))).toThrow(WRONG);
    expect(asked(need(2, []), given('key-usage', reference))).toThrow(WRONG);
    expect(asked(need(2), given('key-usage', newHsmKeyId()))).toThrow(FAILED);
    expect(asked(need(2), given('key-management', reference))).toThrow(FAILED);
    const bob = fixture.device.user('bob') ?? expect.unreachable();
    const publicKey = signers.alice.der;
    fixture.device.putUser({ ...bob, version: 2, publicKey, quorum: true });
    expect(asked(need(2), two(given('key-usage', reference), 'bob'))).not.toThrow();
    fixture.device.putUser(bob);
  });
});

describe('quorum values', () => {
  const ones = { user: 1, quorum: 1, cluster: 1 };
  test.each([
    ['a value above the number of admins', ones, 'quorum', 3, 2, 'which is 2'],
    ['a user value above the quorum value', ones, 'user', 2, 2, undefined],
    ['raising the quorum value part of the way', { ...ones, user: 3 }, 'quorum', 2, 3, undefined],
    ['a cluster value above the quorum value', ones, 'cluster', 2, 2, undefined],
    [
      'a quorum value below the user value',
      { ...ones, quorum: 3, user: 2 },
      'quorum',
      1,
      8,
      'user and cluster',
    ],
    ['raising the quorum value', ones, 'quorum', 2, 2, undefined],
    ['raising the user value', { ...ones, quorum: 2 }, 'user', 2, 2, undefined],
    ['lowering the user value', { ...ones, quorum: 2, user: 2 }, 'user', 1, 2, undefined],
  ] as const)('%s', (_what, values, service, value, admins, told) => {
    const refusal = quorumValueError(values, service, value, admins);
    if (told === undefined) expect(refusal).toBeUndefined();
    else expect(refusal).toContain(told);
  });

  test('survive a restart, are visible to all, and need approvals to change', async () => {
    const quorum = await fixture.ask('quorum-values', {});
    onTestFinished(() => changePolicies(fixture.device, { quorum }));
    const value = { service: 'quorum', value: 3 };
    await expect(asAdmin('quorum-set', value)).rejects.toEqual(REQUIRED);
    await expect(asAdmin('quorum-set', { ...value, value: 4 })).rejects.toEqual(
      refused('HsmQuorumValueRefused'),
    );
    const data = await newToken('admin', { service: 'quorum' });
    await asAdmin('quorum-set', { ...value, approval: approvedBy(data, 'admin', 'admin2') });
    expect(fixture.restart()).toBe(true);
    expect(await fixture.ask('quorum-values', {})).toEqual({ user: 2, quorum: 3, cluster: 1 });
    sessions.admin = await fixture.login('admin', PASSWORD);
    for (const name of ['admin2', 'alice', 'bob'] as const) {
      sessions[name] = await fixture.login(name, PASSWORD);
    }
    expect(fixture.device.user('alice')).toMatchObject({ quorum: true });
    // as when restoring a backup taken before any quorum values were set
    replacePolicies(fixture.device);
    expect(await fixture.ask('quorum-values', {})).toEqual(ones);
  });
});
