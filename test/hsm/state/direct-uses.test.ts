import { expect, test } from 'vitest';
import { newHsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { DirectUses, type DirectUse } from '../../../src/hsm/state/direct-uses.js';

const use = (handle: number, keyId = newHsmKeyId()): DirectUse => ({
  purpose: 'sign',
  mechanism: 1,
  handle,
  keyId,
  dataMax: undefined,
});

test('a login has one ticket, which expires when the login ends', () => {
  const uses = new DirectUses();
  const ticket = uses.permit(1, use(1));
  expect(uses.permit(1, use(2))).toBe(ticket);
  expect(uses.permit(2, use(1))).not.toBe(ticket);
  expect(uses.findSession(ticket)).toBe(1);
  uses.end(1);
  expect(uses.findSession(ticket)).toBeUndefined();
  expect(uses.find(1, use(1))).toBeUndefined();
  expect(uses.find(2, use(1))).toBeDefined();
});

test('changing a key revokes its direct uses for all logins, and leaves other keys unaffected', () => {
  const uses = new DirectUses();
  const key = newHsmKeyId();
  for (const session of [1, 2]) uses.permit(session, use(1, key));
  uses.permit(1, use(2));
  uses.endKey(key);
  expect([uses.find(1, use(1)), uses.find(2, use(1))]).toEqual([undefined, undefined]);
  expect(uses.find(1, use(2))).toBeDefined();
});

test('the oldest use is evicted at the limit', () => {
  const uses = new DirectUses();
  const { direct_uses_max: max } = LIMITS;
  for (let i = 0; i <= max; i += 1) uses.permit(1, use(i));
  expect([0, 1, max].map((i) => uses.find(1, use(i)) !== undefined)).toEqual([false, true, true]);
});
