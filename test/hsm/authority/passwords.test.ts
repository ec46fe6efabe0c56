import { scryptSync } from 'node:crypto';
import { describe, expect, test, vi } from 'vitest';
import { generatePassword } from '../../../src/core/cryptography/generated-password.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { Passwords } from '../../../src/hsm/authority/passwords.js';
import type { UserRecord } from '../../../src/hsm/authority/records.js';
import type { HsmRole } from '../../../src/protocol/hsm/frames.js';
import { expectCode } from '../../support/machines/store-calls.js';

/** Counts the calls to the real scrypt. */
const calls = vi.hoisted(() => ({ scrypt: 0 }));
vi.mock('node:crypto', async (original) => {
  const real = await original<typeof import('node:crypto')>();
  const scrypt = (...args: Parameters<typeof real.scrypt>): void => {
    calls.scrypt += 1;
    real.scrypt(...args);
  };
  return { ...real, scrypt };
});

async function newUser(
  passwords: Passwords,
  password: string,
  role: HsmRole = 'crypto-user',
): Promise<UserRecord> {
  const hashed = await passwords.hash(password, { username: 'alice', role });
  const rest = { version: 1 as const, revision: 1, failures: 0, locked: false };
  return { ...rest, username: 'alice', role, ...hashed };
}

async function countHashes(work: () => Promise<unknown>): Promise<number> {
  const before = calls.scrypt;
  await work();
  return calls.scrypt - before;
}

describe('passwords', () => {
  test('match only themselves', async () => {
    const passwords = new Passwords();
    const user = await newUser(passwords, 'correct horse');
    expect(await passwords.matches(user, 'correct horse')).toBe(true);
    expect(await passwords.matches(user, 'correct horsf')).toBe(false);
    expect(await passwords.matches(user, '')).toBe(false);
    expect(user.hash).toHaveLength(32);
    const again = await passwords.hash('correct horse', {
      username: 'alice',
      role: 'crypto-user',
    });
    expect(again.hash).not.toEqual(user.hash);
  });

  test.each([
    [undefined, 16_384],
    [4, 16],
  ])("with cost %s are hashed with N = %i, regardless of the verifier's cost", async (cost, N) => {
    const user = await newUser(new Passwords(cost), 'correct horse');
    expect(user.cost).toBe(cost);
    expect(user.hash).toEqual(scryptSync('correct horse', user.salt, 32, { N, r: 8, p: 1 }));
    expect(await new Passwords(9).matches(user, 'correct horse')).toBe(true);
    expect(await new Passwords(9).matches(user, 'correct horsf')).toBe(false);
  });

  test('are not hashed again for a login after they were set', async () => {
    const passwords = new Passwords();
    const user = await newUser(passwords, 'correct horse');
    expect(await countHashes(() => passwords.matches(user, 'correct horse'))).toBe(0);
    expect(await passwords.matches(user, 'correct horsf')).toBe(false);
    const former = await newUser(passwords, 'another');
    expect(await countHashes(() => passwords.matches(user, 'correct horse'))).toBe(1);
    expect(await passwords.matches(former, 'correct horse')).toBe(false);
  });

  test('are hashed once for many successful logins, and for each failure', async () => {
    const user = await newUser(new Passwords(), 'correct horse');
    const passwords = new Passwords();
    expect(await countHashes(() => passwords.matches(user, 'correct horse'))).toBe(1);
    expect(await countHashes(() => passwords.matches(user, 'correct horse'))).toBe(0);
    expect(await countHashes(() => passwords.matches(user, 'wrong'))).toBe(1);
    expect(await countHashes(() => passwords.matches(user, 'wrong'))).toBe(1);
    expect(await countHashes(() => passwords.matches(user, 'correct horse'))).toBe(0);
  });

  test('are not compared after the deadline', async () => {
    const user = await newUser(new Passwords(), 'correct horse');
    const passwords = new Passwords();
    for (const who of [user, null]) {
      const late = (): Promise<void> =>
        expectCode(passwords.matches(who, 'correct horse', deadlineIn(0)), 'HsmDeadlineExceeded');
      expect(await countHashes(late)).toBe(0);
    }
    expect(await passwords.matches(user, 'correct horse', deadlineIn(60_000))).toBe(true);
  });

  test.each([19, 24, 32])(
    'that Keyspan generates with %i characters are not stretched',
    async (n) => {
      const password = generatePassword(n);
      expect(password).toHaveLength(n);
      const hashes = await countHashes(async () => {
        const user = await newUser(new Passwords(), password);
        expect(await new Passwords().matches(user, password)).toBe(true);
        expect(await new Passwords().matches(user, `${password}b`)).toBe(false);
      });
      expect(hashes).toBe(0);
    },
  );

  test.each([
    'a'.repeat(24),
    `Ks0${'a'.repeat(15)}`,
    `ks0${'a'.repeat(21)}`,
    `xKs0${'a'.repeat(20)}`,
    'Ks0 and some further words',
  ])('such as %s, which a person may have chosen, are stretched', async (password) => {
    expect(await countHashes(() => newUser(new Passwords(), password))).toBe(1);
  });

  test('of one kind do not verify as the other kind', async () => {
    const password = generatePassword();
    const { random: _, ...user } = await newUser(new Passwords(), password);
    expect(await new Passwords().matches(user, password)).toBe(false);
  });

  test('of unknown users take as long to check and never match', async () => {
    const passwords = new Passwords();
    for (let time = 0; time < 2; time += 1) {
      expect(await countHashes(() => passwords.matches(null, 'anything'))).toBe(1);
    }
    expect(await passwords.matches(null, 'anything')).toBe(false);
  });

  test('that were changed are no longer accepted', async () => {
    const passwords = new Passwords();
    const old = await newUser(passwords, 'the old one');
    await passwords.matches(old, 'the old one');
    const changed = await newUser(passwords, 'the new one');
    expect(await countHashes(() => passwords.matches(changed, 'the old one'))).toBe(1);
    expect(await passwords.matches(changed, 'the old one')).toBe(false);
    expect(await passwords.matches(changed, 'the new one')).toBe(true);
    expect(await passwords.matches(changed, 'the old one')).toBe(false);
  });

  test('of the appliance user are not stretched', async () => {
    const passwords = new Passwords();
    const made = await countHashes(async () => {
      const user = await newUser(passwords, 'made of random bits', 'appliance-user');
      expect(await passwords.matches(user, 'made of random bits')).toBe(true);
      expect(await passwords.matches(user, 'made of random bitt')).toBe(false);
    });
    expect(made).toBe(0);
  });
});
