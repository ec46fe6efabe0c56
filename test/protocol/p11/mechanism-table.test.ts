import { expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import {
  CKF_MECHANISM,
  MECHANISMS,
  dataMaxIn,
  isInFips,
  mechanismsFor,
  type MechanismFacts,
} from '../../../src/protocol/p11/mechanism-table.js';

const factsOf = (type: number): MechanismFacts => MECHANISMS.get(type) as MechanismFacts;

test('each mechanism is listed once, under its number', () => {
  const all = mechanismsFor('pkcs11', new Set(MECHANISMS.keys()));
  expect(all.length).toBe(MECHANISMS.size);
  for (const [type, facts] of MECHANISMS) expect(facts.type).toBe(type);
});

test('the CloudHSM profile has fewer mechanisms, and limits their data size', () => {
  const types = mechanismsFor('cloudhsm', new Set([CKM.EDDSA, CKM.AES_GCM])).map(
    ({ type }) => type,
  );
  expect(types).toEqual([CKM.AES_GCM]);
  expect(dataMaxIn('cloudhsm', factsOf(CKM.AES_GCM))).toBe(16_224);
  expect(dataMaxIn('pkcs11', factsOf(CKM.AES_GCM))).toBeUndefined();
  expect(dataMaxIn('cloudhsm', factsOf(CKM.ECDSA_SHA256))).toBeUndefined();
});

test('clusters in FIPS mode have neither triple DES nor Ed25519', () => {
  const isThere = (type: number): boolean => isInFips(factsOf(type));
  expect([CKM.DES3_CBC, CKM.EDDSA, CKM.AES_CBC, CKM.ECDSA].map(isThere)).toEqual([
    false,
    false,
    true,
    true,
  ]);
});

test('flags say what a mechanism does', () => {
  expect(factsOf(CKM.ECDSA).flags & CKF_MECHANISM.SIGN).not.toBe(0);
  expect(factsOf(CKM.ECDSA).flags & CKF_MECHANISM.ENCRYPT).toBe(0);
});
