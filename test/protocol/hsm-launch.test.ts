import { describe, expect, test } from 'vitest';
import { newBootId, newClusterId, newHsmId } from '../../src/core/ids.js';
import { failed, launch, listening } from '../../src/protocol/hsm-launch.js';

const valid = {
  hsm: newHsmId(),
  cluster: newClusterId(),
  boot: newBootId(),
  directory: '/d',
  socket: '/s',
  log: '/l',
  audit: '/a',
  serial: null,
  soPin: 'cGlu',
  userPin: 'cGlu',
};

describe('the launch line', () => {
  test('can be parsed, with and without a serial number', () => {
    expect(launch(JSON.parse(JSON.stringify(valid)))).toEqual(valid);
    expect(launch({ ...valid, serial: '0123456789abcdef' }).serial).toBe('0123456789abcdef');
  });

  test('is refused with missing, invalid or unknown fields', () => {
    for (const name of Object.keys(valid)) {
      const { [name as keyof typeof valid]: _, ...without } = valid;
      expect(() => launch(without)).toThrow(name);
      expect(() => launch({ ...valid, [name]: 1 })).toThrow(name);
    }
    expect(() => launch({ ...valid, more: 1 })).toThrow('unknown field');
    expect(() => launch({ ...valid, hsm: valid.cluster })).toThrow('hsm');
    expect(() => launch('')).toThrow('must be an object');
  });
});

test('a process reports that it is listening, or why it cannot', () => {
  expect(listening({ listening: true, serial: 'a' })).toEqual({ listening: true, serial: 'a' });
  expect(() => listening({ listening: false, serial: 'a' })).toThrow('listening');
  expect(failed({ failed: 'HsmDeviceError', message: '' }).failed).toBe('HsmDeviceError');
  expect(() => failed({ failed: 'HsmDeviceError' })).toThrow('message');
});
