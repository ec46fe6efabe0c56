import { expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import { callNamed, P11_CALLS, type P11CallName } from '../../../src/protocol/p11/calls.js';
import { MECHANISMS } from '../../../src/protocol/p11/mechanism-table.js';
import { MECHANISM_USES } from '../../../src/protocol/p11/mechanism-uses.js';
import { nameCurve, nameMechanism } from '../../../src/protocol/p11/names.js';

test('every mechanism has its current name, and an unknown one shows its number', () => {
  const names = [...MECHANISMS.keys()].map(nameMechanism);
  expect(names.filter((name) => name.includes('0x'))).toEqual([]);
  expect(nameMechanism(CKM.ECDSA_KEY_PAIR_GEN)).toBe('CKM_EC_KEY_PAIR_GEN');
  expect(nameMechanism(0x7777)).toBe('CKM_0x7777');
});

test('a curve is named by its identifier or its name, and long parameters are not shown', () => {
  expect(nameCurve(Buffer.from('06082a8648ce3d030107', 'hex'))).toBe('secp256r1');
  expect(nameCurve(Buffer.from('\x13\x0aedwards448'))).toBe('ed448');
  expect(nameCurve(Buffer.alloc(200, 1))).toBe('explicit parameters');
});

test('every supported call with a mechanism has a use', () => {
  const calls = (Object.keys(P11_CALLS) as P11CallName[]).filter(
    (name) => callNamed(name).request.includes('M') && !/Message|Recover/.test(name),
  );
  expect(Object.keys(MECHANISM_USES).sort()).toEqual(calls.sort());
});
