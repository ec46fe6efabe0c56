// Each PKCS #11 function that changes something is in a table of overlaps, or exempt with a reason.
import { expect, test } from 'vitest';
import { findHandler } from '../../src/pkcs11/server/call-table.js';
import { JCE_CALLS } from '../../src/pkcs11/server/calls/jce-calls.js';
import { SLOT_CALLS } from '../../src/pkcs11/softhsm/slot-calls.js';
import { P11_CALLS, type P11CallName } from '../../src/protocol/p11/calls.js';
import { RELAYED_CALLS } from '../../src/protocol/p11/relayed-calls.js';
import { listFunctions } from '../support/overlap/p11-calls.js';
import { P11_TABLES } from '../support/overlap/p11-files.js';

const CHANGE_NOTHING: readonly P11CallName[] = [
  'C_GetInfo',
  'C_GetSlotInfo',
  'C_GetTokenInfo',
  'C_GetMechanismList',
  'C_GetMechanismInfo',
  'C_GetSessionInfo',
  'C_GetSessionValidationFlags',
  'C_GetOperationState',
  'C_GetObjectSize',
  'C_GetAttributeValue',
  'C_WrapKey',
  'C_GenerateRandom',
  'C_WaitForSlotEvent',
  'C_HasLogin',
  'C_HasFaults',
  'C_ExtractKey',
  'C_DeriveSecret',
];

const EXEMPT: Record<string, readonly P11CallName[]> = {
  // C_EncryptInit is in a table, for the use of a key that another call changes
  'it only starts an operation in its own session, whose calls run in order': [
    'C_DecryptInit',
    'C_DigestInit',
    'C_SignInit',
    'C_SignRecoverInit',
    'C_VerifyInit',
    'C_VerifyRecoverInit',
    'C_VerifySignatureInit',
    'C_SetOperationState',
  ],
  'it only continues or ends the operation of its own session, as C_Encrypt does': [
    'C_EncryptUpdate',
    'C_EncryptFinal',
    'C_Decrypt',
    'C_DecryptUpdate',
    'C_DecryptFinal',
    'C_Digest',
    'C_DigestUpdate',
    'C_DigestKey',
    'C_DigestFinal',
    'C_Sign',
    'C_SignUpdate',
    'C_SignFinal',
    'C_SignRecover',
    'C_Verify',
    'C_VerifyUpdate',
    'C_VerifyFinal',
    'C_VerifyRecover',
    'C_VerifySignature',
    'C_VerifySignatureUpdate',
    'C_VerifySignatureFinal',
    'C_DigestEncryptUpdate',
    'C_DecryptDigestUpdate',
    'C_SignEncryptUpdate',
    'C_DecryptVerifyUpdate',
    'C_SessionCancel',
    'C_EndOperation',
  ],
  'it changes only its own connection, in one step, before that has any session': ['C_Initialize'],
  'no result shows in which order a generator got its seeds': ['C_SeedRandom'],
  'it only reports a call that the module has answered, for the trace and the checks': [
    'C_LocalAnswer',
  ],
  'its ticket is for calls that bypass the daemon, so the daemon cannot hold them': ['C_DirectUse'],
};

const isSupported = (name: P11CallName): boolean =>
  findHandler(name, 'pkcs11') !== undefined ||
  findHandler(name, 'cloudhsm') !== undefined ||
  name in JCE_CALLS ||
  name in SLOT_CALLS ||
  name in RELAYED_CALLS;

const inTables = new Set(Object.values(P11_TABLES).flat().flatMap(listFunctions));
const excused = [...CHANGE_NOTHING, ...Object.values(EXEMPT).flat()];

test('each function is in a table, changes nothing, or is exempt', () => {
  const supported = (Object.keys(P11_CALLS) as P11CallName[]).filter(isSupported);
  expect(supported.filter((name) => !inTables.has(name) && !excused.includes(name))).toEqual([]);
});

test('the lists name only functions that exist and are in no table', () => {
  expect(excused.filter((name) => !(name in P11_CALLS) || inTables.has(name))).toEqual([]);
});

test('no function is excused that the product knows to change objects, PINs or sessions', () => {
  const changesSharedState = (name: P11CallName): boolean =>
    !['none', 'operation'].includes(RELAYED_CALLS[name]?.effect ?? 'none');
  expect(excused.filter(changesSharedState)).toEqual([]);
});
