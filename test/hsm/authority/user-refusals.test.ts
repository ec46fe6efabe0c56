import { expect, test } from 'vitest';
import { newBootId, newClusterId, newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { checkUserCreation } from '../../../src/hsm/authority/authority.js';
import { Passwords } from '../../../src/hsm/authority/passwords.js';
import { QuorumTokens } from '../../../src/hsm/authority/quorum-tokens.js';
import type { UserRecord } from '../../../src/hsm/authority/records.js';
import { isFactorValid } from '../../../src/hsm/authority/user-factors.js';
import { checkHoldings } from '../../../src/hsm/authority/user-holdings.js';
import { withFlag } from '../../../src/protocol/hsm/objects.js';
import { refused, refusedWith } from '../../support/refusal.js';

const identity = { hsm: newHsmId(), cluster: newClusterId(), boot: newBootId() };
const alice = { username: 'alice', mfa: true, publicKey: new Uint8Array(1) } as UserRecord;

const USERS = new Map(['alice', 'bob', 'carol'].map((name) => [name, { role: 'crypto-user' }]));
const owned = (kind: string, isPrivate: boolean) => ({
  owner: 'alice',
  sharedWith: [],
  object: { class: kind, flags: withFlag(0, 'private', isPrivate) },
});
const shared = (manage: number, use: number, ...others: string[]) => ({
  owner: 'bob',
  sharedWith: ['alice', ...others],
  object: { class: 'private-key', manage, use },
});

test.each([
  ['a key', owned('public-key', false), 'HsmRoleRefused'],
  ['a private data object', owned('data', true), 'HsmRoleRefused'],
  ['a public certificate', owned('certificate', false), undefined],
  ['a share', shared(0, 0), undefined],
  ['a vote that can be spared', shared(2, 2, 'carol'), undefined],
  ['a vote that managing needs', shared(3, 2, 'carol'), 'HsmRoleRefused'],
  ['a vote that using needs', shared(2, 3, 'carol'), 'HsmRoleRefused'],
  ["a vote beside a deleted user's", shared(2, 2, 'gone'), 'HsmRoleRefused'],
  ['a vote in a quorum that is out of reach anyway', shared(3, 3, 'gone'), undefined],
])('deleting a user with %s', (_, record, refusal) => {
  expect(checkHoldings('alice', [record], USERS)?.refuse).toBe(refusal);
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
