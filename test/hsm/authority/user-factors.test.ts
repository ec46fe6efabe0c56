import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { readUserKey } from '../../../src/hsm/authority/user-factors.js';
import { InProcessHsm, PASSWORDS } from '../../support/hsm/in-process-hsm.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import type { SignedToken } from '../../../src/protocol/hsm/user-schemas.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { refused } from '../../support/refusal.js';
import { useDefaultPasswordCost } from '../../support/hsm/password-cost.js';

// a non-default cost would change the record version
useDefaultPasswordCost();

const PASSWORD = 'password-1';
const WRONG = refused('HsmCredentialsRefused');

let fixture: InProcessHsm;
let admin = 0;
const [signer, other] = [new TokenSigner(), new TokenSigner()];
beforeAll(async () => {
  fixture = await InProcessHsm.founded();
  const before = await fixture.login('admin', PASSWORDS.admin);
  await fixture.ask('activate', { password: PASSWORD }, { session: before });
  admin = await fixture.login('admin', PASSWORD);
});
afterAll(() => {
  fixture[Symbol.dispose]();
  for (const one of [signer, other]) one[Symbol.dispose]();
});

const named = (username: string): object => ({ username, role: 'crypto-user' });

/** Creates a user and returns a session for that user. */
async function newUser(username: string): Promise<number> {
  const fields = { ...named(username), password: PASSWORD };
  await fixture.ask('user-create', fields, { session: admin });
  return await fixture.login(username, PASSWORD);
}

async function proofBy(session: number, by = signer): Promise<SignedToken> {
  const { token } = await fixture.ask('token-create', { service: 'registration' }, { session });
  return { token, signature: by.sign(token) };
}

/** Registers a key as the second factor. */
async function enable(
  session: number,
  username: string,
  more: object = {},
  by = signer,
): Promise<void> {
  const proof = await proofBy(session, by);
  const fields = { ...named(username), publicKey: by.der, proof, ...more };
  await fixture.ask('user-change-mfa', fields, { session });
}

async function factor(username: string, by = signer): Promise<SignedToken> {
  const { token } = await fixture.ask('mfa-challenge', { username });
  return { token, signature: by.sign(token) };
}

const logIn = async (username: string, mfa?: SignedToken, password = PASSWORD): Promise<number> =>
  (await fixture.ask('login', { username, password, ...(mfa && { mfa }) })).session;

async function listed(name: string): Promise<unknown> {
  const { users } = await fixture.ask('user-list', {});
  return users.find(({ username }) => username === name);
}

describe('a login with a second factor', () => {
  test('needs both factors, and does not reveal whether the password is correct', async () => {
    const session = await newUser('amy');
    const before = await logIn('amy');
    await enable(session, 'amy');
    expect(await listed('amy')).toMatchObject({ mfa: true, keyHash: expect.any(String) as string });
    // earlier sessions are closed, except the one that made the request
    expect(fixture.device.session(before)).toBeUndefined();
    expect(fixture.device.session(session)).toBeDefined();
    for (const password of [PASSWORD, 'not the password']) {
      await expect(logIn('amy', undefined, password)).rejects.toEqual(refused('HsmMfaRequired'));
    }
    expect(fixture.device.user('amy')?.failures).toBe(0);
    expect(await logIn('AMY', await factor('amy'))).toBeGreaterThan(0);
    expect(fixture.restart()).toBe(true);
    admin = await fixture.login('admin', PASSWORD);
    expect(await logIn('amy', await factor('Amy'))).toBeGreaterThan(0);
  });

  test('accepts each token once, before it expires, in the same boot', async () => {
    await enable(await newUser('ann'), 'ann');
    const once = await factor('ann');
    await logIn('ann', once);
    await expect(logIn('ann', once)).rejects.toEqual(WRONG);
    const late = await factor('ann');
    fixture.aheadMs = LIMITS.quorum_token_ttl_ms + 1_000;
    await expect(logIn('ann', late)).rejects.toEqual(WRONG);
    fixture.aheadMs = 0;
    const old = await factor('ann');
    fixture.restart();
    admin = await fixture.login('admin', PASSWORD);
    await expect(logIn('ann', old)).rejects.toEqual(WRONG);
    expect(fixture.device.user('ann')?.failures).toBe(3);
    await logIn('ann', await factor('ann'));
    expect(fixture.device.user('ann')?.failures).toBe(0);
  });

  test('counts a wrong factor like a wrong password, and locks the user', async () => {
    const session = await newUser('lea');
    await newUser('max');
    await enable(session, 'lea');
    const right = await factor('lea');
    const registration = await proofBy(session);
    const wrong: [SignedToken, string][] = [
      [await factor('lea', other), PASSWORD],
      [await factor('max'), PASSWORD],
      [registration, PASSWORD],
      [{ token: Buffer.alloc(245, 1), signature: right.signature }, PASSWORD],
      [right, 'not the password'],
    ];
    for (const [mfa, password] of wrong) {
      await expect(logIn('lea', mfa, password)).rejects.toEqual(WRONG);
    }
    expect(fixture.device.user('lea')).toMatchObject({ failures: 5, locked: true });
    await expect(logIn('lea', right)).rejects.toEqual(refused('HsmUserLocked'));
    // recover the user as the documentation describes
    await fixture.ask('user-change-mfa', named('lea'), { session: admin });
    const change = { ...named('lea'), password: 'password-2' };
    await fixture.ask('user-change-password', change, { session: admin });
    expect(await logIn('lea', undefined, 'password-2')).toBeGreaterThan(0);
  });

  test('ignores the second factor if the user has not registered one', async () => {
    await newUser('ned');
    expect(await logIn('ned', await factor('ned'))).toBeGreaterThan(0);
  });
});

describe('registering a key', () => {
  test('needs the private key and a token issued to this login', async () => {
    const session = await newUser('ron');
    const fields = { ...named('ron'), publicKey: signer.der };
    const change = (proof?: SignedToken, publicKey = signer.der): Promise<unknown> =>
      fixture.ask(
        'user-change-mfa',
        { ...fields, publicKey, ...(proof && { proof }) },
        { session },
      );
    await expect(change()).rejects.toEqual(refused('HsmFactorRefused'));
    await expect(change(await proofBy(admin))).rejects.toEqual(refused('HsmFactorRefused'));
    await expect(change(await factor('ron'))).rejects.toEqual(refused('HsmFactorRefused'));
    const proof = await proofBy(session, other);
    await expect(change(proof)).rejects.toEqual(
      refused('HsmFactorRefused', 'InvalidQuorumSignature'),
    );
    await change(proof, other.der);
    await expect(change(proof, other.der)).rejects.toEqual(refused('HsmFactorRefused'));
    expect(fixture.device.user('ron')).toMatchObject({ mfa: true });
  });

  test('accepts only RSA keys of 2048 bits', () => {
    const der = ({ publicKey }: { publicKey: KeyObject }): Buffer =>
      publicKey.export({ format: 'der', type: 'spki' });
    for (const wrong of [
      der(rsaPair(1_024)),
      der(generateKeyPairSync('rsa', { modulusLength: 2_048, publicExponent: 3 })),
      der(generateKeyPairSync('rsa-pss', { modulusLength: 2_048 })),
      der(generateKeyPairSync('ec', { namedCurve: 'P-256' })),
      Buffer.alloc(294, 1),
    ]) {
      expect(() => readUserKey(wrong)).toThrow(refused('HsmFactorRefused'));
    }
    expect(Buffer.from(readUserKey(signer.der)).equals(signer.der)).toBe(true);
  });

  test('is allowed for oneself, and for others by an admin', async () => {
    const session = await newUser('sue');
    const theirs = { ...named('sue'), publicKey: signer.der };
    const sam = await newUser('sam');
    const proof = await proofBy(sam);
    await expect(
      fixture.ask('user-change-mfa', { ...theirs, proof }, { session: sam }),
    ).rejects.toEqual(refused('HsmRoleRefused'));
    await enable(admin, 'sue', { password: 'password-3' });
    expect(fixture.device.session(session)).toBeUndefined();
    expect(await logIn('sue', await factor('sue'), 'password-3')).toBeGreaterThan(0);
    const app = { username: 'app_user', role: 'appliance-user', publicKey: signer.der };
    await expect(fixture.ask('user-change-mfa', app, { session: admin })).rejects.toEqual(
      refused('HsmBadFrame'),
    );
  });

  test('uses one key for both MFA and quorum approval', async () => {
    const session = await newUser('tom');
    const approve = async (by = signer): Promise<unknown> => {
      const fields = { publicKey: by.der, proof: await proofBy(session, by) };
      return await fixture.ask('user-change-quorum', fields, { session });
    };
    await approve();
    await approve(other);
    await approve();
    expect(await listed('tom')).toMatchObject({ quorum: true });
    expect(await listed('tom')).not.toHaveProperty('mfa');
    await expect(enable(session, 'tom', {}, other)).rejects.toEqual(refused('HsmFactorRefused'));
    await enable(session, 'tom');
    await expect(approve(other)).rejects.toEqual(refused('HsmFactorRefused'));
    await enable(session, 'tom', { changeQuorum: true }, other);
    expect(await listed('tom')).toMatchObject({ mfa: true, quorum: true });
    await fixture.ask('user-change-mfa', named('tom'), { session });
    expect(await listed('tom')).toMatchObject({ quorum: true });
    await enable(session, 'tom', {}, other);
    await fixture.ask('user-change-mfa', { ...named('tom'), changeQuorum: true }, { session });
    expect(fixture.device.user('tom')).not.toHaveProperty('publicKey');
    expect(await listed('tom')).not.toHaveProperty('keyHash');
  });

  test('can be undone as part of a password change', async () => {
    const session = await newUser('uma');
    const change = (more: object): Promise<unknown> =>
      fixture.ask(
        'user-change-password',
        { ...named('uma'), password: PASSWORD, ...more },
        {
          session,
        },
      );
    await enable(session, 'uma', { changeQuorum: true });
    await change({});
    expect(fixture.device.user('uma')).toMatchObject({ mfa: true, quorum: true });
    await change({ deregisterMfa: true });
    expect(fixture.device.user('uma')).toMatchObject({ quorum: true });
    expect(fixture.device.user('uma')).not.toHaveProperty('mfa');
    await change({ deregisterQuorum: true });
    expect(fixture.device.user('uma')).not.toHaveProperty('publicKey');
    expect(await logIn('uma')).toBeGreaterThan(0);
  });
});
