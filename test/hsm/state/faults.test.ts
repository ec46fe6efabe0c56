import { expect, test } from 'vitest';
import { deadlineIn, within } from '../../../src/core/deadline.js';
import { FaultRules, type FaultAction } from '../../../src/core/faults/fault-rules.js';
import { monotonic } from '../../../src/core/clock.js';
import { injectFault } from '../../../src/hsm/state/faults.js';
import { nameForFaults } from '../../../src/protocol/fault-names.js';
import { expectCode } from '../../support/machines/store-calls.js';

function rulesWith(action: FaultAction): FaultRules {
  const faults = new FaultRules();
  faults.add({ operation: 'insert', when: 'before', nth: 1, times: 1, action });
  return faults;
}

test('nothing happens without a matching rule', async () => {
  const faults = rulesWith({ do: 'error', ckr: 'CKR_DEVICE_ERROR' });
  await injectFault(faults, 'insert', 'after');
  await injectFault(faults, 'extract', 'before');
  expect(faults.list()).toHaveLength(1);
});

test('an injected error looks like an error from the token', async () => {
  const device = rulesWith({ do: 'error', ckr: 'CKR_DEVICE_ERROR' });
  await expectCode(injectFault(device, 'insert', 'before'), 'HsmDeviceError');
  await injectFault(device, 'insert', 'before');
});

test('a delay fault delays the operation', async () => {
  const begin = monotonic();
  await injectFault(rulesWith({ do: 'delay', ms: 40 }), 'insert', 'before');
  // timers may fire slightly early
  expect(monotonic() - begin).toBeGreaterThan(30);
});

test('a dropped operation never completes', async () => {
  const pending = injectFault(rulesWith({ do: 'drop' }), 'insert', 'before');
  await expectCode(
    within(pending, deadlineIn(50), 'the fault triggers'),
    'KeyspanDeadlineExceeded',
  );
});

test('an unknown CKR_ code is refused', async () => {
  const faults = rulesWith({ do: 'error', ckr: 'CKR_NONSENSE' });
  await expectCode(injectFault(faults, 'insert', 'before'), 'HsmBadFrame');
});

test.each([
  ['key-sign', 'sign', { mechanism: { name: 'ecdsa' } }],
  ['p11-sign', 'sign', { mechanism: { type: 1 } }],
  ['key-verify', 'verify', { mechanism: { name: 'ecdsa' } }],
  ['p11-verify', 'verify', null],
  ['reencrypt', 'reencrypt', { from: {}, to: null }],
  ['reencrypt-any', 'reencrypt', { from: {}, to: { mechanism: { type: 9 } } }],
])('--operation %s keeps its name', (name, operation, fields) =>
  expect(nameForFaults(operation, fields)).toBe(name),
);
