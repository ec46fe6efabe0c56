import { describe, expect, test } from 'vitest';
import { SchemaError } from '../../../src/protocol/schema.js';
import { HSM_SESSION_ACTIONS, isHsmSessionAction } from '../../../src/protocol/hsm/session.js';

describe('a request of the data plane', () => {
  test('accepts bytes and base64', () => {
    const sign = { session: 's', key: '0x0000000000000001', mechanism: { name: 'ecdsa' } };
    const given = HSM_SESSION_ACTIONS.KeySign.request({ ...sign, data: 'aGk=' });
    expect(given.data).toEqual(Buffer.from('hi'));
    expect(HSM_SESSION_ACTIONS.KeySign.request({ ...sign, data: Buffer.from('hi') })).toEqual(
      given,
    );
  });

  test.each([
    ['KeySign', { session: 's', key: '0x1', mechanism: { name: 'ecdsa' }, data: 'aGk=' }],
    ['KeySign', { session: 's', key: '0x0000000000000001', mechanism: {}, data: 'aGk=' }],
    ['KeyFind', { session: 's', limit: 0 }],
    ['UserCreate', { session: 's', username: 'a-b', role: 'admin', password: 'long-enough' }],
    ['UserCreate', { session: 's', username: 'ab', role: 'admin', password: 'with:colon' }],
    ['QuorumGenerate', { session: 's', service: 'another' }],
  ] as const)('%s is refused if it violates its schema', (action, params) => {
    expect(() => HSM_SESSION_ACTIONS[action].request(params)).toThrow(SchemaError);
  });

  test('is recognised by its name', () => {
    expect(isHsmSessionAction('KeySign')).toBe(true);
    expect(isHsmSessionAction('toString')).toBe(false);
  });
});
