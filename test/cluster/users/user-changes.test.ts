import { describe, expect, test } from 'vitest';
import {
  changePassword,
  createUser,
  deleteUser,
  type UserSession,
} from '../../../src/cluster/users/user-changes.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { refused } from '../../support/refusal.js';

/**
 * Creates a fake session with one HSM per argument. Each HSM fails with the given code, or succeeds
 * if it is undefined.
 */
function fakeSession(...answers: readonly (ErrorCode | undefined)[]): UserSession & {
  readonly passwords: string[];
  readonly asked: string[];
} {
  const passwords: string[] = [];
  const asked: string[] = [];
  return {
    username: 'admin',
    passwords,
    asked,
    setPassword: (password) => void passwords.push(password),
    runOnEach: async (operation) => {
      asked.push(operation);
      return await Promise.allSettled(
        answers.map(async (code) => {
          if (code) throw new KeyspanError(code);
          return {} as never;
        }),
      );
    },
  };
}

const user = { username: 'alice', role: 'crypto-user', password: 'password-1' } as const;
const own = { username: 'Admin', role: 'admin', password: 'password-2' } as const;
const failed = (what: string, count: string): unknown =>
  expect.objectContaining({
    code: 'KeyspanRefused',
    message: `${what} failed on ${count} connections`,
  });

describe('a change of users', () => {
  test('succeeds if each HSM applied it or already had it', async () => {
    await createUser(fakeSession(undefined, undefined), user);
    await createUser(fakeSession('HsmAlreadyExists', undefined), user);
    await deleteUser(fakeSession('HsmUserNotFound', undefined), user);
    await changePassword(fakeSession(undefined, 'HsmUserNotFound'), user);
  });

  test("fails with the HSMs' error if all agree", async () => {
    const all = (code: ErrorCode): UserSession => fakeSession(code, code);
    await expect(createUser(all('HsmAlreadyExists'), user)).rejects.toEqual(
      refused('HsmAlreadyExists'),
    );
    await expect(deleteUser(all('HsmUserNotFound'), user)).rejects.toEqual(
      refused('HsmUserNotFound'),
    );
    await expect(deleteUser(all('HsmRoleRefused'), user)).rejects.toEqual(
      refused('HsmRoleRefused'),
    );
  });

  test('fails with the number of failed HSMs', async () => {
    const lost = 'KeyspanConnection';
    const creates = createUser(fakeSession(undefined, lost, 'HsmAlreadyExists'), user);
    await expect(creates).rejects.toEqual(failed('User create', '1 of 3'));
    const deletes = deleteUser(fakeSession(lost, 'HsmDeviceError'), user);
    await expect(deletes).rejects.toEqual(failed('User delete', '2 of 2'));
  });

  test('deletes unused tokens of its approval', async () => {
    const approved = { ...user, approval: { data: Buffer.alloc(245), signatures: [] } };
    const whole = fakeSession(undefined, undefined);
    await createUser(whole, approved);
    expect(whole.asked).toEqual(['user-create']);
    const idle = fakeSession('HsmAlreadyExists', undefined);
    await createUser(idle, approved);
    expect(idle.asked).toEqual(['user-create', 'token-delete']);
    const unasked = fakeSession('HsmAlreadyExists', undefined);
    await createUser(unasked, user);
    expect(unasked.asked).toEqual(['user-create']);
  });

  test('needs an active HSM', async () => {
    await expect(createUser(fakeSession(), user)).rejects.toEqual(refused('VaultUnavailable'));
  });
});

test("a session uses its user's new password, even after a partial change", async () => {
  const session = fakeSession(undefined, undefined);
  await changePassword(session, own);
  expect(session.passwords).toEqual([own.password]);
  const half = fakeSession(undefined, 'KeyspanConnection');
  await expect(changePassword(half, own)).rejects.toEqual(failed('User change-password', '1 of 2'));
  expect(half.passwords).toEqual([own.password]);
  const none = fakeSession('HsmRoleRefused');
  await expect(changePassword(none, own)).rejects.toEqual(refused('HsmRoleRefused'));
  expect(none.passwords).toEqual([]);
  const others = fakeSession(undefined);
  await changePassword(others, user);
  expect(others.passwords).toEqual([]);
});
