import { expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import {
  CKF_MECHANISM,
  MECHANISMS,
  dataMaxIn,
  isInFips,
  mechanismsFor,
  type MechanismInfo,
} from '../../../src/protocol/p11/mechanism-table.js';

const getInfo = (type: number): MechanismInfo => MECHANISMS.get(type) as MechanismInfo;

test('each mechanism is listed once, under its number', () => {
  const all = mechanismsFor('pkcs11', new Set(MECHANISMS.keys()));
  expect(all.length).toBe(MECHANISMS.size);
  for (const [type, info] of MECHANISMS) expect(info.type).toBe(type);
});

test('the CloudHSM profile has fewer mechanisms, and limits their data size', () => {
  const types = mechanismsFor('cloudhsm', new Set([CKM.EDDSA, CKM.AES_GCM])).map(
    ({ type }) => type,
  );
  expect(types).toEqual([CKM.AES_GCM]);
  expect(dataMaxIn('cloudhsm', getInfo(CKM.AES_GCM))).toBe(16_224);
  expect(dataMaxIn('pkcs11', getInfo(CKM.AES_GCM))).toBeUndefined();
  expect(dataMaxIn('cloudhsm', getInfo(CKM.ECDSA_SHA256))).toBeUndefined();
});

test('clusters in FIPS mode have neither triple DES nor Ed25519', () => {
  const isAvailable = (type: number): boolean => isInFips(getInfo(type));
  expect([CKM.DES3_CBC, CKM.EDDSA, CKM.AES_CBC, CKM.ECDSA].map(isAvailable)).toEqual([
    false,
    false,
    true,
    true,
  ]);
});

test('flags say what a mechanism does', () => {
  expect(getInfo(CKM.ECDSA).flags & CKF_MECHANISM.SIGN).not.toBe(0);
  expect(getInfo(CKM.ECDSA).flags & CKF_MECHANISM.ENCRYPT).toBe(0);
});
