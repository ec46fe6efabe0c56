import { expect, test } from 'vitest';
import { tablesHeader, tablesSource } from '../../../src/pkcs11/module/tables.js';

test('the tables have the numbers and limits of the protocol', () => {
  const header = tablesHeader('1.23.4');
  for (const line of [
    '#define VERSION_MAJOR 1',
    '#define VERSION_MINOR 23',
    '#define DIALECT 75',
    '#define CKR_DEVICE_ERROR 0x30UL',
    '  CALL_C_Sign = 43,',
  ]) {
    expect(header.split('\n')).toContain(line);
  }
});

test('the tables have signatures, attribute kinds and the offsets of struct members', () => {
  const lines = tablesSource().split('\n');
  for (const line of [
    '  [6] = {"u", "ssssuuuuuuuuuuuvvs", {32, 32, 16, 16, 16}, false},',
    '  [60] = {"uMuufy", "ayaP", {0}, true},',
    '  {0x162UL, ATTRIBUTE_BYTE},',
    '  {0x80001087UL, 6, true},',
    '  {FIELD_RETURNED, offsetof(CK_GCM_PARAMS, pIv), offsetof(CK_GCM_PARAMS, ulIvLen), NULL},',
  ]) {
    expect(lines).toContain(line);
  }
});
