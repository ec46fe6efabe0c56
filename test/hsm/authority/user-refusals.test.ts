import { expect, test } from 'vitest';
import { newBootId, newClusterId, newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { checkOwnsNoKeys, checkUserCreation } from '../../../src/hsm/authority/authority.js';
import { Passwords } from '../../../src/hsm/authority/passwords.js';
import { QuorumTokens } from '../../../src/hsm/authority/quorum-tokens.js';
import type { UserRecord } from '../../../src/hsm/authority/records.js';
import { isFactorValid } from '../../../src/hsm/authority/user-factors.js';
import { refused, refusedWith } from '../../support/refusal.js';

const identity = { hsm: newHsmId(), cluster: newClusterId(), boot: newBootId() };
const alice = { username: 'alice', mfa: true, publicKey: new Uint8Array(1) } as UserRecord;

test('a user who owns a key cannot be deleted', () => {
  expect(checkOwnsNoKeys(alice, 0)).toBeUndefined();
  expect(checkOwnsNoKeys(alice, 1)?.refuse).toBe('HsmRoleRefused');
});

test('a user with MFA must present a second factor', () => {
  const tokens = new QuorumTokens({ identity, now: () => 0 });
  expect(isFactorValid(tokens, alice, undefined)).toBe(false);
});

test('at the limit of used challenges, another is refused until one expires', () => {
  Object.assign(LIMITS, { mfa_tokens_used_max: 1 });
  let nowMs = 0;
  const tokens = new QuorumTokens({ identity, now: () => nowMs });
  const useChallenge = (): void => tokens.consumeChallenge(tokens.challenge('alice'));
  useChallenge();
  expect(useChallenge).toThrow(refused('HsmBusy'));
  nowMs += LIMITS.quorum_token_ttl_ms;
  expect(useChallenge).not.toThrow();
});

test('a password is refused as busy if too many are waiting to be hashed', async () => {
  Object.assign(LIMITS, { hsm_hash_concurrent_max: 1, channel_inflight_max: 1 });
  const passwords = new Passwords(4);
  const guesses = ['a', 'b', 'c'].map((guess) => refusedWith(passwords.matches(null, guess)));
  expect(await Promise.all(guesses)).toEqual(['done', 'done', 'HsmBusy']);
});

test("a name is taken while its user's password is still being hashed", () => {
  expect(checkUserCreation(new Map(), 'alice', new Set(['alice']))?.refuse).toBe(
    'HsmAlreadyExists',
  );
});
