import { expect, test } from 'vitest';
import { CallWaste } from '../../../../src/verdicts/recorder/waste/call-waste.js';
import { WasteList } from '../../../../src/verdicts/recorder/waste/waste-list.js';

test.for([
  ['pkcs11', ['open-sessions', 'repeated-search']],
  ['jce', ['repeated-search']],
  ['dyn', []],
  ['openssl-provider', []],
] as const)('through the component %s, a program answers for %j', ([component, rules]) => {
  const list = new WasteList();
  const waste = new CallWaste(list, { findName: () => undefined });
  const application = { id: 1, options: { cloudHsm: { component } } };
  const note = (call: string, args: unknown[], values: unknown[] = []) =>
    waste.noteCall({ application, request: { call, args }, result: { values }, rv: 0 } as never);
  const key = 7;
  for (let session = 1; session <= 60; session += 1) {
    note('C_OpenSession', [1], [session]);
    // the program has not ended the last login, so this one replaces a lost one
    note('C_Login', [session, 1]);
    note('C_FindObjectsInit', [session, []]);
    note('C_FindObjects', [session], [[key]]);
    note('C_FindObjectsFinal', [session]);
    note('C_SignInit', [session, { type: 1 }, key]);
  }
  expect(list.report.notes.map(({ rule }) => rule).sort()).toEqual(rules);
});
