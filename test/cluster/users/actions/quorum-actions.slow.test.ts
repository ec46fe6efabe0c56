import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { DaemonFixture } from '../../../support/daemon/daemon-fixture.js';
import { QuorumClient, type WrittenApproval } from '../../../support/cluster/quorum-client.js';
import { TokenSigner } from '../../../support/hsm/token-signer.js';
import { refused } from '../../../support/refusal.js';
import { THROUGH_FOLLOWER } from '../../../support/machines/follower.js';
import { MANY_STEPS, step } from '../../../support/step.js';

const PASSWORD = 'password-1';
const ENABLED = [{ strategy: 'token-sign', status: 'enabled' }];
const INCONSISTENT = [{ strategy: 'token-sign', status: 'inconsistent' }];
const REQUIRED = refused('HsmQuorumRequired', 'Quorum approval is required for this operation');
const WRONG = refused(
  'HsmQuorumRefused',
  'Invalid username-signature pair for quorum authorization',
);

/** A daemon with three HSMs, and users who sign with openssl. */
let daemon: DaemonFixture;
let desk: QuorumClient;
let ids: string[];
let admin = '';
let second = '';
const [one, two] = [new TokenSigner(), new TokenSigner()];
const approvers = { admin: one, second: two };
const alice = { username: 'alice', role: 'crypto-user', password: PASSWORD } as const;

beforeEach(async () => {
  daemon = await DaemonFixture.start({ hsms: 3, faults: true });
  desk = new QuorumClient(daemon);
  ids = (await daemon.hsms()).map(({ id }) => id);
  const password = (await desk.ask('Credentials')).admin?.password ?? '';
  admin = await desk.logIn({ username: 'admin', role: 'admin', password });
  const other = { username: 'second', role: 'admin', password: PASSWORD } as const;
  await desk.ask('UserCreate', { session: admin, ...other });
  await desk.ask('UserCreate', { session: admin, ...alice });
  second = await desk.logIn(other);
});
afterEach(() => daemon?.[Symbol.asyncDispose]());
afterAll(() => {
  for (const signer of [one, two]) signer[Symbol.dispose]();
});

const approval = (service: 'user' | 'quorum' = 'user'): Promise<WrittenApproval> =>
  desk.approval(admin, service, approvers);
const create = (username: string, more: object = {}): Promise<unknown> =>
  desk.ask('UserCreate', { ...alice, session: admin, username, ...more });

/** Registers or removes a second factor. */
async function changeMfa(session: string, more: object = {}, signer?: TokenSigner): Promise<void> {
  const { username, role } = alice;
  const key = signer && {
    publicKey: signer.pem,
    tokens: desk.signEach(await desk.tokens(session, 'registration'), signer),
  };
  await desk.ask('UserChangeMfa', { session, username, role, ...key, ...more });
}

async function factors(signer: TokenSigner): Promise<object[]> {
  return desk.signEach(await desk.challenges(alice.username, alice.role), signer);
}

const inTime = (seconds: number): boolean => seconds > 500 && seconds <= 600;

/**
 * Checks that the audit log has its last record, and that no log has a secret.
 * @returns a function that lists the error codes of the records with a field's value
 */
async function readAudit(last: RegExp): Promise<(value: string, field?: string) => unknown[]> {
  const text = await daemon.auditLog();
  expect(text).toMatch(last);
  for (const secret of [PASSWORD, 'password-2', 'BEGIN PUBLIC KEY']) {
    expect(text).not.toContain(secret);
    expect(daemon.log()).not.toContain(secret);
  }
  const lines = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  return (value, field = 'action') =>
    lines.filter((line) => line[field] === value).map(({ code }) => code);
}

test('a second factor protects a login on every HSM', MANY_STEPS, async () => {
  let session = '';

  await step('is a key pair that signs a token from each HSM', async () => {
    session = await desk.logIn(alice);
    const tokens = await desk.tokens(session, 'registration');
    expect(tokens.map(({ hsm }) => hsm).sort()).toEqual([...ids].sort());
    const wrong = desk.signEach(tokens, two);
    const { username, role } = alice;
    const fields = { session, username, role, publicKey: one.pem };
    await expect(desk.ask('UserChangeMfa', { ...fields, tokens: wrong })).rejects.toEqual(
      refused('HsmFactorRefused', 'InvalidQuorumSignature'),
    );
    await expect(
      desk.ask('UserChangeMfa', { ...fields, publicKey: 'no key', tokens: wrong }),
    ).rejects.toEqual(refused('HsmFactorRefused'));
    const right = desk.signEach(tokens, one);
    expect(await desk.ask('UserChangeMfa', { ...fields, tokens: right })).toEqual({
      username,
      role,
    });
    expect(await desk.listed('alice')).toMatchObject({ mfa: ENABLED, quorum: [] });
  });

  await step(
    'is required at login, and the error does not reveal whether the password is correct',
    async () => {
      for (const password of [PASSWORD, 'wrong-password']) {
        await expect(desk.logIn({ ...alice, password })).rejects.toEqual(refused('HsmMfaRequired'));
      }
      session = await desk.logIn(alice, await factors(one));
      expect(await desk.listed('alice')).toMatchObject({ locked: 'false' });
      await expect(desk.challenges('nobody', 'admin')).rejects.toEqual(
        refused('HsmCredentialsRefused'),
      );
    },
  );

  await step('cannot be replayed: the login does not extend to an HSM that rejoins', async () => {
    await desk.without(ids.slice(0, 1), async () => undefined);
    expect(await desk.listed('alice')).toMatchObject({ locked: 'false' });
    // only the HSMs that the user is logged in to return tokens
    const tokens = await desk.tokens(session, 'registration');
    expect(tokens.map(({ hsm }) => hsm).sort()).toEqual(ids.slice(1).sort());
    expect(daemon.log()).toContain('a user could not be logged in');
    // signed challenges cannot be used for another login
    const signed = await factors(one);
    await desk.logIn(alice, signed);
    await expect(desk.logIn(alice, signed)).rejects.toEqual(refused('HsmCredentialsRefused'));
  });

  await step('locks the user when it is wrong, as a wrong password does', async () => {
    const signed = await factors(two);
    for (let time = 0; time < 4; time += 1) {
      await expect(desk.logIn(alice, signed)).rejects.toEqual(refused('HsmCredentialsRefused'));
    }
    expect(await desk.listed('alice')).toMatchObject({ locked: 'true' });
    await expect(desk.logIn(alice, await factors(one))).rejects.toEqual(refused('HsmUserLocked'));
  });

  await step(
    'is shown as inconsistent when one HSM missed the change, and can be repaired as documented',
    async () => {
      await desk.without(ids.slice(0, 1), () => changeMfa(admin));
      expect(await desk.listed('alice')).toMatchObject({ mfa: INCONSISTENT });
      // disable, change the password, enable again
      await changeMfa(admin);
      expect(await desk.listed('alice')).toMatchObject({ mfa: [] });
      await desk.ask('UserChangePassword', { ...alice, session: admin });
      session = await desk.logIn(alice);
      await changeMfa(session, {}, two);
      expect(await desk.listed('alice')).toMatchObject({ mfa: ENABLED, locked: 'false' });
    },
  );

  await step('can be repaired the same way when an HSM died during the change', async () => {
    // several machines have no injected faults
    if (THROUGH_FOLLOWER) return;
    const action = { do: 'crash' };
    const rule = { operation: 'user-change-mfa', when: 'before', nth: 1, times: 1, action };
    await desk.ask('FaultAdd', { hsm: ids[1], rule });
    await expect(changeMfa(session)).rejects.toEqual(
      refused('KeyspanRefused', 'User change-mfa failed on 1 of 3 connections'),
    );
    await daemon.allActive();
    expect(await desk.listed('alice')).toMatchObject({ mfa: INCONSISTENT });
    await changeMfa(admin);
    await desk.ask('UserChangePassword', { ...alice, session: admin });
    expect(await desk.listed('alice')).toMatchObject({ mfa: [] });
    // different keys on different HSMs count as inconsistent
    const early = await desk.logIn(alice);
    await changeMfa(early, {}, one);
    await desk.without(ids.slice(2), () => changeMfa(admin, {}, two));
    expect(await desk.listed('alice')).toMatchObject({ mfa: INCONSISTENT });
  });

  await step('can be changed together with the password', async () => {
    await changeMfa(admin);
    session = await desk.logIn(alice);
    await changeMfa(session, { changeQuorum: true, password: 'password-2' }, one);
    expect(await desk.listed('alice')).toMatchObject({ mfa: ENABLED, quorum: ENABLED });
    const own = { ...alice, session, deregisterMfa: true };
    await desk.ask('UserChangePassword', own);
    expect(await desk.listed('alice')).toMatchObject({ mfa: [], quorum: ENABLED });
    await desk.ask('UserChangePassword', { ...own, deregisterQuorum: true });
    expect(await desk.listed('alice')).toMatchObject({ mfa: [], quorum: [] });
    await desk.logIn(alice);
  });

  await step('is refused for kmsuser', async () => {
    const kms = { session: admin, username: 'kmsuser', role: 'crypto-user' };
    await expect(desk.ask('UserChangeMfa', kms)).rejects.toEqual(refused('KeyspanRefused'));
  });

  await step('is audited, allowed or refused, without secrets', async () => {
    const about = await readAudit(/user change-mfa.*kmsuser.*KeyspanRefused/);
    expect(about('user change-mfa')).toEqual(expect.arrayContaining([undefined, 'KeyspanRefused']));
    expect(about('alice', 'user')).toContain('HsmMfaRequired');
  });
});

test('quorum approval protects changes on every HSM', MANY_STEPS, async () => {
  await step('requires the approvers to register their keys', async () => {
    expect(await desk.register(admin, one)).toEqual({ username: 'admin', role: 'admin' });
    expect(await desk.register(second, two)).toEqual({ username: 'second', role: 'admin' });
    for (const name of ['admin', 'second']) {
      expect(await desk.listed(name)).toMatchObject({ quorum: ENABLED, mfa: [] });
    }
  });

  await step('is required once a quorum value is set', async () => {
    const set = (service: string, value: number, more: object = {}): Promise<unknown> =>
      desk.ask('QuorumSetValue', { session: admin, service, value, ...more });
    expect(await desk.ask('QuorumListValues')).toEqual({ user: 1, quorum: 1, cluster: 1 });
    await expect(set('quorum', 3)).rejects.toEqual(refused('HsmQuorumValueRefused'));
    await set('quorum', 2);
    await expect(set('user', 2)).rejects.toEqual(REQUIRED);
    await desk.without(ids.slice(0, 1), async () => {
      await set('user', 2, { approval: await approval('quorum') });
    });
    expect(await desk.ask('QuorumListValues')).toMatchObject({ user: 'inconsistent', quorum: 2 });
    await set('user', 2, { approval: await approval('quorum') });
    expect(await desk.ask('QuorumListValues')).toEqual({ user: 2, quorum: 2, cluster: 1 });
  });

  await step('allows one action on every HSM, once', async () => {
    await expect(create('bob')).rejects.toEqual(REQUIRED);
    const tokens = await desk.tokens(admin, 'user');
    const listed = {
      username: 'admin',
      service: 'user',
      'approvals-required': 2,
      'number-of-approvals': 0,
      'cluster-coverage': 'full',
    };
    const { tokens: shown } = await desk.ask('QuorumList');
    expect(shown).toMatchObject([listed]);
    expect(shown).toMatchObject([{ 'token-timeout-seconds': expect.toSatisfy(inTime) as number }]);
    await expect(desk.tokens(admin, 'user')).rejects.toEqual(refused('HsmAlreadyExists'));
    const data = Buffer.concat(tokens.map(({ token }) => Buffer.from(token, 'base64')));
    await expect(create('bob', { approval: desk.approve(data, { admin: one }) })).rejects.toEqual(
      refused(
        'HsmQuorumRefused',
        'Too few quorum approvals: currently 1 approvals, but 2 approvals required',
      ),
    );
    const wrong = desk.approve(data, { admin: one, second: one });
    await expect(create('bob', { approval: wrong })).rejects.toEqual(WRONG);
    await expect(create('bob', { approval: { ...wrong, signatures: [] } })).rejects.toEqual(
      refused('HsmQuorumRefused', 'No token signatures provided'),
    );
    const right = desk.approve(data, approvers);
    expect(await create('bob', { approval: right })).toMatchObject({ username: 'bob' });
    expect(await desk.listed('bob')).toMatchObject({ 'cluster-coverage': 'full' });
    await expect(create('carol', { approval: right })).rejects.toEqual(WRONG);
    expect((await desk.ask('QuorumList')).tokens).toEqual([]);
  });

  await step('is bound to the service and the login', async () => {
    const [quorum, user] = [await approval('quorum'), await approval()];
    await expect(create('carol', { approval: quorum })).rejects.toEqual(
      refused('HsmQuorumRefused', 'Quorum Failed'),
    );
    const elsewhere = { ...alice, username: 'carol', session: second, approval: user };
    await expect(desk.ask('UserCreate', elsewhere)).rejects.toEqual(WRONG);
    const deletion = { session: admin, username: 'bob', role: 'crypto-user' };
    await expect(desk.ask('UserDelete', deletion)).rejects.toEqual(REQUIRED);
    await desk.ask('UserDelete', { ...deletion, approval: user });
    await desk.ask('QuorumDelete', { session: admin, scope: 'user' });
    expect((await desk.ask('QuorumList')).tokens).toEqual([]);
  });

  await step(
    'fails on an HSM that has no token, and a second approval repairs that HSM',
    async () => {
      const tokens = await desk.tokens(admin, 'user');
      const two3 = tokens.slice(1).map(({ token }) => Buffer.from(token, 'base64'));
      const partly = desk.approve(Buffer.concat(two3), approvers);
      await expect(create('dave', { approval: partly })).rejects.toEqual(
        refused('KeyspanRefused', 'User create failed on 1 of 3 connections'),
      );
      expect(await desk.listed('dave')).toMatchObject({ 'cluster-coverage': 'inconsistent' });
      // the unused token still exists
      await expect(approval()).rejects.toEqual(
        refused('HsmAlreadyExists', 'The user already has an active user token. Delete it first'),
      );
      await desk.ask('QuorumDelete', { session: admin, scope: 'all' });
      await create('dave', { approval: await approval() });
      expect(await desk.listed('dave')).toMatchObject({ 'cluster-coverage': 'full' });
      // the unused tokens on the other HSMs are gone as well
      expect((await desk.ask('QuorumList')).tokens).toEqual([]);
    },
  );

  await step('can be repeated to repair an HSM that died during the approved action', async () => {
    // several machines have no injected faults
    if (THROUGH_FOLLOWER) return;
    const action = { do: 'crash' };
    const rule = { operation: 'user-create', when: 'before', nth: 1, times: 1, action };
    await desk.ask('FaultAdd', { hsm: ids[2], rule });
    const approved = await approval();
    await expect(create('erin', { approval: approved })).rejects.toEqual(
      refused('KeyspanRefused', 'User create failed on 1 of 3 connections'),
    );
    await daemon.allActive();
    expect(await desk.listed('erin')).toMatchObject({ 'cluster-coverage': 'inconsistent' });
    // an HSM loses its tokens when its process exits, and used tokens cannot be reused
    await expect(create('erin', { approval: approved })).rejects.toEqual(refused('KeyspanRefused'));
    await desk.ask('QuorumDelete', { session: admin, scope: 'all' });
    await create('erin', { approval: await approval() });
    expect(await desk.listed('erin')).toMatchObject({ 'cluster-coverage': 'full' });
  });

  await step('applies to a new HSM with the same values', async () => {
    const hsm = await desk.ask('HsmAdd');
    expect(await desk.ask('QuorumListValues')).toEqual({ user: 2, quorum: 2, cluster: 1 });
    expect(await desk.listed('second')).toMatchObject({ quorum: ENABLED });
    const approved = await approval();
    await create('frank', { approval: approved });
    expect(await desk.listed('frank')).toMatchObject({ 'cluster-coverage': 'full' });
    await desk.ask('HsmRemove', { id: hsm.id });
  });

  await step('is refused to crypto-users', async () => {
    const session = await desk.logIn(alice);
    await expect(desk.tokens(session, 'user')).rejects.toEqual(refused('HsmRoleRefused'));
    await expect(
      desk.ask('QuorumSetValue', { session, service: 'user', value: 1 }),
    ).rejects.toEqual(refused('HsmRoleRefused'));
    await expect(desk.ask('QuorumDelete', { session, scope: 'all' })).rejects.toEqual(
      refused('HsmRoleRefused'),
    );
  });

  await step('is audited, allowed or refused, without secrets', async () => {
    const about = await readAudit(/quorum delete all.*HsmRoleRefused/);
    expect(about('user change-quorum')).toEqual([undefined, undefined]);
    expect(about('quorum generate user')).toContain('HsmAlreadyExists');
    expect(about('quorum set-quorum-value user 2')).toEqual(
      expect.arrayContaining([undefined, 'HsmQuorumRequired']),
    );
  });
});
