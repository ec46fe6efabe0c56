import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { faultRule } from '../../src/protocol/fault.js';
import { SchemaError } from '../../src/protocol/schema.js';

const RULE = { operation: 'insert', when: 'after', nth: 2, times: 3, action: { do: 'crash' } };

describe('a fault rule received over the wire', () => {
  test.each([
    [{ do: 'crash' }],
    [{ do: 'drop' }],
    [{ do: 'delay', ms: 1 }],
    [{ do: 'delay', ms: LIMITS.fault_delay_max_ms }],
    [{ do: 'error', ckr: 'CKR_DEVICE_ERROR' }],
  ])('%j', (action) => {
    expect(faultRule({ ...RULE, action })).toEqual({ ...RULE, action });
  });

  test.each([
    ['no rule', undefined],
    ['a rule without an operation', { ...RULE, operation: undefined }],
    ['an empty operation name', { ...RULE, operation: '' }],
    ['an unknown moment', { ...RULE, when: 'during' }],
    ['a match number below 1', { ...RULE, nth: 0 }],
    ['a trigger count of 0', { ...RULE, times: 0 }],
    ['a fractional trigger count', { ...RULE, times: 1.5 }],
    ['no action', { ...RULE, action: undefined }],
    ['a null action', { ...RULE, action: null }],
    ['an unknown action', { ...RULE, action: { do: 'dance' } }],
    ['an action inherited from Object.prototype', { ...RULE, action: { do: 'toString' } }],
    ['an action with an unknown field', { ...RULE, action: { do: 'crash', ms: 1 } }],
    ['a delay without a duration', { ...RULE, action: { do: 'delay' } }],
    ['a delay of zero', { ...RULE, action: { do: 'delay', ms: 0 } }],
    [
      'a delay that is too long',
      { ...RULE, action: { do: 'delay', ms: LIMITS.fault_delay_max_ms + 1 } },
    ],
    ['an error without a name', { ...RULE, action: { do: 'error' } }],
    [
      'an error that PKCS #11 does not define',
      { ...RULE, action: { do: 'error', ckr: 'CKR_NONSENSE' } },
    ],
    ['an error without its prefix', { ...RULE, action: { do: 'error', ckr: 'DEVICE_ERROR' } }],
    [
      'an error inherited from Object.prototype',
      { ...RULE, action: { do: 'error', ckr: 'CKR_toString' } },
    ],
    ['a rule with an unknown field', { ...RULE, hsm: 'next' }],
  ])('%s is refused', (_, value) => {
    expect(() => faultRule(value)).toThrow(SchemaError);
  });
});
