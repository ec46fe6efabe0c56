import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { HsmResults } from '../../../../src/protocol/hsm/frames.js';
import { InProcessHsm, PASSWORDS } from '../../../support/hsm/in-process-hsm.js';
import { expectCode } from '../../../support/machines/store-calls.js';

const OLD = 'password-1';
const NEW = 'password-2';
const KEPT = { isTaken: false, changes: [] };
const ADMIN = 'after-activation';
const crypto = (username: string): object => ({ username, role: 'crypto-user' });

let fixture: InProcessHsm;
let admin = 0;
let appliance = 0;

const create = (username: string): Promise<unknown> =>
  fixture.ask('user-create', { ...crypto(username), password: OLD }, { session: admin });
const extract = async (stamp: number): Promise<{ stamp: number; sealed: Uint8Array }> => {
  const { sealed } = await fixture.ask('users-extract', { stamp }, { session: appliance });
  return { stamp, sealed };
};
const apply = (fields: {
  stamp: number;
  below?: number;
  sealed?: Uint8Array;
}): Promise<HsmResults['users-apply']> =>
  fixture.ask('users-apply', { below: fields.stamp, ...fields }, { session: appliance });

beforeEach(async () => {
  fixture = await InProcessHsm.founded();
  const session = await fixture.login('admin', PASSWORDS.admin);
  await fixture.ask('activate', { password: ADMIN }, { session });
  admin = await fixture.login('admin', ADMIN);
  appliance = await fixture.login('app_user', PASSWORDS.app_user);
  for (const name of ['alice', 'bob', 'carol']) await create(name);
});
afterEach(() => fixture[Symbol.dispose]());

describe('users from another HSM', () => {
  test('replace the current users, and close the sessions of those that changed', async () => {
    const alice = await fixture.login('alice', OLD);
    const carol = await fixture.login('carol', OLD);
    const change = { ...crypto('carol'), password: NEW };
    await fixture.ask('user-change-password', change, { session: admin });
    await fixture.ask('user-delete', crypto('bob'), { session: admin });
    await create('dave');
    await fixture.ask('quorum-set', { service: 'quorum', value: 1 }, { session: admin });
    const newer = await extract(20);
    expect(await apply({ ...newer, below: 0 })).toEqual(KEPT);
    // revert the users to those of an HSM that missed the changes
    await fixture.ask('user-delete', crypto('dave'), { session: admin });
    await create('bob');
    const back = { ...crypto('carol'), password: OLD };
    await fixture.ask('user-change-password', back, { session: admin });
    const stale = await fixture.login('carol', OLD);
    const { changes } = await apply(newer);
    expect(changes.map(({ username, what }) => `${username} ${what}`).sort()).toEqual([
      'bob deleted',
      'carol changed',
      'dave created',
    ]);
    await expectCode(fixture.login('bob', OLD), 'HsmCredentialsRefused');
    await expectCode(fixture.login('carol', OLD), 'HsmCredentialsRefused');
    await fixture.login('carol', NEW);
    await fixture.login('dave', OLD);
    const isOpen = [alice, carol, stale, admin, appliance].map(
      (session) => fixture.device.session(session) !== undefined,
    );
    expect(isOpen).toEqual([true, false, false, true, true]);
  });

  test('can be an earlier state of this HSM, except for the users to be kept', async () => {
    const { sealed: earlier } = await extract(20);
    for (const name of ['alice', 'carol']) {
      const change = { ...crypto(name), password: NEW };
      await fixture.ask('user-change-password', change, { session: admin });
    }
    await create('dave');
    const fields = { stamp: 30, earlier, unchanged: ['Alice'] };
    const { sealed } = await fixture.ask('users-extract', fields, { session: appliance });
    const { changes } = await apply({ stamp: 30, sealed });
    expect(changes.map(({ username, what }) => `${username} ${what}`).sort()).toEqual([
      'carol changed',
      'dave deleted',
    ]);
    await fixture.login('alice', NEW);
    await fixture.login('carol', OLD);
    const foreign = fixture.ask(
      'users-extract',
      { stamp: 40, earlier: Buffer.alloc(200, 1) },
      { session: appliance },
    );
    await expectCode(foreign, 'HsmDataInvalid');
  });

  test('stay locked', async () => {
    for (let time = 0; time < 5; time += 1) {
      await expectCode(fixture.login('bob', 'wrong-one'), 'HsmCredentialsRefused');
    }
    const locked = await extract(20);
    const password = { ...crypto('bob'), password: OLD };
    await fixture.ask('user-change-password', password, { session: admin });
    await apply(locked);
    await expectCode(fixture.login('bob', OLD), 'HsmUserLocked');
  });

  test('are ignored if they are older, also after a restart', async () => {
    const older = await extract(20);
    await create('dave');
    expect(await apply({ stamp: 21 })).toEqual(KEPT);
    expect(await apply(older)).toEqual(KEPT);
    fixture.restart();
    appliance = await fixture.login('app_user', PASSWORDS.app_user);
    expect(await apply(older)).toEqual(KEPT);
    await fixture.login('dave', OLD);
  });

  test('cannot be applied with a newer watermark', async () => {
    const { sealed } = await extract(20);
    await expectCode(apply({ stamp: 21, sealed }), 'HsmBadRecord');
    await expectCode(apply({ stamp: 21, sealed: Buffer.alloc(200) }), 'HsmDataInvalid');
  });
});

test('a change is refused if the login ended while the password was being hashed', async () => {
  const change = { ...crypto('carol'), password: NEW };
  const late = [
    fixture.ask('user-create', { ...crypto('dave'), password: OLD }, { session: admin }),
    fixture.ask('user-change-password', change, { session: admin }),
  ];
  fixture.device.closeSession(admin);
  await Promise.all(late.map((one) => expectCode(one, 'HsmNotLoggedIn')));
  await fixture.login('carol', OLD);
  await expectCode(fixture.login('dave', OLD), 'HsmCredentialsRefused');
});

test('a comparison returns only names, and does not guess about a password without an id', async () => {
  const { sealed: earlier } = await extract(1);
  const change = (fields: object) =>
    fixture.ask('user-change-password', { password: NEW, ...fields }, { session: admin });
  await change({ ...crypto('bob'), passwordId: 'first' });
  await change({ ...crypto('carol'), passwordId: 'second' });
  await change(crypto('carol'));
  const { kept } = await fixture.ask('users-compare', { earlier }, { session: appliance });
  expect(kept).toEqual(
    expect.arrayContaining([
      { username: 'alice', password: 'same', isKeyChanged: false },
      { username: 'bob', password: 'changed', isKeyChanged: false },
      { username: 'carol', password: 'unknown', isKeyChanged: false },
    ]),
  );
});
