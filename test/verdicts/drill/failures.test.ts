import { expect, test } from 'vitest';
import { planFailure } from '../../../src/verdicts/drill/failures.js';

test.each([
  ['session-lost', 'C_EncapsulateKey'],
  ['session-lost', 'C_DecapsulateKey'],
  ['session-lost', 'C_VerifySignature'],
  ['session-lost', 'C_VerifySignatureFinal'],
  ['kms-throttles', 'kms:Encapsulate'],
  ['kms-throttles', 'kms:Decapsulate'],
  ['response-lost', 'C_EncapsulateKey'],
  ['response-lost', 'C_DecapsulateKey'],
] as const)('%s hits %s if that is the most frequent call', (name, call) => {
  const calls = { C_GenerateKeyPair: 1, C_Sign: 1, 'kms:Sign': 1, 'kms:ListKeys': 9, [call]: 8 };
  const normal = { calls, completed: calls, jceCalls: [] };
  expect(planFailure(name, normal, {})).toEqual([{ name, call, nth: 2 }]);
});
