import { describe, expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../../src/core/ids.js';
import { CKA } from '../../../../src/core/pkcs11.js';
import { createMaskingKeys } from '../../../../src/hsm/token/keys/masking-keys.js';
import { findObjects } from '../../../../src/hsm/token/objects.js';
import { InProcessHsm, PASSWORDS } from '../../../support/hsm/in-process-hsm.js';
import { refused } from '../../../support/refusal.js';
import { listData, isLoggedIn } from '../../../support/hsm/token-state.js';

const founding = (maskingKeyId = newMaskingKeyId()): Record<string, unknown> => ({
  maskingKeyId,
  certificates: ['certificate'],
  root: 'root',
  appUser: { username: 'app_user', password: PASSWORDS.app_user },
  admin: { username: 'admin', password: PASSWORDS.admin },
});

const maskingKeys = ({ device }: InProcessHsm): number =>
  ['wrap', 'seal', 'auth'].flatMap((role) =>
    findObjects(device.token, [
      { type: CKA.TOKEN, value: true },
      { type: CKA.LABEL, value: `mask-${role}` },
    ]),
  ).length;

describe('founding a cluster', () => {
  test('makes the HSM a member, and it stays one after a restart', async () => {
    using fixture = await InProcessHsm.founded();
    expect(fixture.device.phase).toBe('member');
    expect(fixture.restart()).toBe(true);
    expect(fixture.device.users.size).toBe(2);
    await expect(fixture.ask('found', founding())).rejects.toEqual(refused('HsmPhase'));
  });

  test('happens once for concurrent requests', async () => {
    using fixture = new InProcessHsm();
    const both = await Promise.allSettled([
      fixture.ask('found', founding()),
      fixture.ask('found', founding()),
    ]);
    expect(both.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(maskingKeys(fixture)).toBe(3);
    expect(fixture.restart()).toBe(true);
  });

  test('continues with the existing keys after an interruption', async () => {
    using fixture = new InProcessHsm();
    const { tokens } = fixture;
    const id = newMaskingKeyId();
    createMaskingKeys(tokens.token, tokens.pins, id);
    expect(fixture.restart()).toBe(false);
    fixture.device.unloadMember();
    const other = fixture.ask('found', founding());
    await expect(other).rejects.toEqual(refused('HsmPhase'));
    await fixture.ask('found', founding(id));
    expect(maskingKeys(fixture)).toBe(3);
    expect(fixture.device.masking.masking.id).toBe(id);
    expect(fixture.restart()).toBe(true);
  });

  test('does not make the HSM a member if the last write was lost', async () => {
    using fixture = await InProcessHsm.founded();
    const { token } = fixture.device;
    for (const { handle, label } of listData(token, 'keyspan-fact')) {
      if (label === 'member') token.destroy(handle);
    }
    expect(fixture.restart()).toBe(false);
  });
});

describe('an offer to join', () => {
  test('leaves the user logged in, and keeps only one key pair', async () => {
    using fixture = new InProcessHsm();
    await fixture.ask('identity', {});
    const { token } = fixture.device;
    const first = await fixture.ask('join-offer', {});
    const second = await fixture.ask('join-offer', {});
    expect(Buffer.from(first.publicKey).equals(second.publicKey)).toBe(false);
    expect(findObjects(token, [{ type: CKA.TOKEN, value: false }])).toHaveLength(2);
    expect(isLoggedIn(token)).toBe(true);
    const { publicKey } = await fixture.ask('identity', {});
    expect(publicKey).toEqual((await fixture.ask('identity', {})).publicKey);
  });

  test('without an identity is refused, and the user stays logged in', async () => {
    using fixture = new InProcessHsm();
    await expect(fixture.ask('join-offer', {})).rejects.toEqual(refused('HsmPhase'));
    expect(isLoggedIn(fixture.device.token)).toBe(true);
  });

  test('is refused with invalid keys, and the user stays logged in', async () => {
    using fixture = new InProcessHsm();
    await fixture.ask('identity', {});
    const fields = {
      maskingKeyId: newMaskingKeyId(),
      wrapped: { wrap: Buffer.alloc(256), seal: Buffer.alloc(256), auth: Buffer.alloc(256) },
      certificates: ['certificate'],
      root: 'root',
      users: Buffer.alloc(64),
    };
    await expect(fixture.ask('join', fields)).rejects.toEqual(refused('HsmPhase'));
    await fixture.ask('join-offer', {});
    await expect(fixture.ask('join', fields)).rejects.toEqual(refused('HsmDataInvalid'));
    expect(fixture.device.phase).toBe('new');
    expect(isLoggedIn(fixture.device.token)).toBe(true);
    expect(maskingKeys(fixture)).toBe(0);
    await expect(fixture.ask('join', fields)).rejects.toEqual(refused('HsmPhase'));
  });
});

describe('activation', () => {
  test('happens once for concurrent requests', async () => {
    using fixture = await InProcessHsm.founded();
    const session = await fixture.login('admin', PASSWORDS.admin);
    const results = await Promise.allSettled([
      fixture.ask('activate', { password: 'password-a' }, { session }),
      fixture.ask('activate', { password: 'password-b' }, { session }),
    ]);
    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(fixture.device.session(session)).toBeUndefined();
    const winner = results[0]?.status === 'fulfilled' ? 'password-a' : 'password-b';
    expect(await fixture.login('admin', winner)).toBeGreaterThan(0);
  });
});
