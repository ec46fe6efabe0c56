import { expect, test } from 'vitest';
import { copyOutcome, forwardOutcome, newCall } from '../../src/core/call.js';

const OUTCOME = {
  keyStore: { customKeyStoreId: 'cks-1' },
  newBackingKeyId: 'a',
  servedBy: 'hsm-1',
  refusedBy: 'hsm-2',
  vaultFailure: { vault: 'v', hsmKeys: [] },
  vaultAskedAt: 1,
  hsmMs: 2,
  attempts: [{ hsm: 'hsm-2' }],
  breaches: [{ rule: 'r' }],
};

test('a call takes over the whole outcome of another, and nothing else', () => {
  const call = newCall();
  const before = { ...call };
  copyOutcome(call, { ...newCall(1), ...OUTCOME, purpose: { action: 'Encrypt' } });
  expect(call).toEqual({ ...before, ...OUTCOME });
});

test('an outcome from another machine keeps what this machine has learned', () => {
  const call = { ...newCall(), hsmMs: 5, servedBy: 'hsm-3' };
  copyOutcome(call, forwardOutcome(newCall()));
  expect(call.servedBy).toBe('hsm-3');
  copyOutcome(call, forwardOutcome({ ...newCall(), ...OUTCOME }));
  expect(call).toMatchObject({ hsmMs: 5, servedBy: 'hsm-1' });
});
