import { expect, test } from 'vitest';
import { hsmTable } from '../../src/cli/status-text.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';

const active: HsmStatus = {
  id: 'hsm-a',
  az: 'us-east-1a',
  state: 'ACTIVE',
  eniIp: '127.0.0.1',
  pid: 7,
  keys: 3,
};

test('active HSMs have no reason column', () => {
  expect(hsmTable([active])).toBe(
    'HSM    AZ          STATE   ENI        PID  KEYS\n' +
      'hsm-a  us-east-1a  ACTIVE  127.0.0.1  7    3',
  );
});

test('the reason for an inactive HSM is on one line', () => {
  const reason = 'no token\n\u001b[31mhsm-b  ACTIVE';
  const failed: HsmStatus = { ...active, state: 'FAILED', pid: null, keys: null, reason };
  const [head, first, second, ...rest] = hsmTable([active, failed]).split('\n');
  expect(head).toMatch(/KEYS {2}REASON$/);
  expect(first).toMatch(/ 3$/);
  expect(second).toMatch(/FAILED .* - +- +no token \[31mhsm-b ACTIVE$/);
  expect(rest).toEqual([]);
});
