import { expect, test } from 'vitest';
import { adviseOnLost } from '../../../src/cli/clusters/check-advice.js';

test('one line gives up everything that discard-lost removes, and counts the objects', () => {
  const token = { serial: '0123456789abcdef', label: 'test' };
  const advice = adviseOnLost(
    [
      { key: 'a1', kind: 'key' },
      { key: 'b2', kind: 'token', token, objects: 3 },
      { key: 'c3', kind: 'kms-material' },
    ],
    undefined,
    { step: 'give-up' },
  );
  expect(advice.slice(1)).toEqual([
    'Otherwise, give up the lost keys and objects, and delete the token test with all its ' +
      'objects (3): keyspan cluster discard-lost',
    'Then see what to do about each KMS key: keyspan key show KEY',
  ]);
});
