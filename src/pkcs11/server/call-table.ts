// The handler of each call, and the groups of calls that a connection treats differently.
import type { P11CallName } from '../../protocol/p11/calls.js';
import { Application } from './application.js';
import { CRYPT_CALLS } from './calls/crypt-calls.js';
import { DIRECT_CALLS } from './calls/direct-calls.js';
import { ENCAPSULATION_CALLS } from './calls/encapsulation-calls.js';
import { GENERAL_CALLS } from './calls/general-calls.js';
import type { Handlers } from './calls/handlers.js';
import { DERIVATION_CALLS } from './calls/derivation-calls.js';
import { GENERATION_CALLS } from './calls/generation-calls.js';
import { WRAPPING_CALLS } from './calls/wrapping-calls.js';
import { CALLS_NOT_IN_CLOUDHSM, type Profile } from '../../protocol/p11/mechanism-table.js';
import { OBJECT_CALLS } from './calls/object-calls.js';
import { SESSION_CALLS } from './calls/session-calls.js';
import { guardHandler } from './cloudhsm/guards.js';

export type AnyHandler = (application: Application, args: readonly unknown[]) => unknown;

const HANDLERS = {
  ...GENERAL_CALLS,
  ...SESSION_CALLS,
  ...OBJECT_CALLS,
  ...GENERATION_CALLS,
  ...WRAPPING_CALLS,
  ...DERIVATION_CALLS,
  ...ENCAPSULATION_CALLS,
  ...CRYPT_CALLS,
  ...DIRECT_CALLS,
} as Handlers as Readonly<Record<string, AnyHandler | undefined>>;

const CLOUDHSM_HANDLERS: typeof HANDLERS = Object.fromEntries(
  Object.entries(HANDLERS)
    .filter(([call]) => !CALLS_NOT_IN_CLOUDHSM.has(call))
    .map(([call, handler]) => [call, handler && guardHandler(call as P11CallName, handler)]),
);

/** @returns undefined if the profile does not have the call */
export const findHandler = (call: P11CallName, profile: Profile): AnyHandler | undefined =>
  profile === 'cloudhsm' ? CLOUDHSM_HANDLERS[call] : HANDLERS[call];

/** The calls that are the same in all profiles. */
export const LIBRARY_CALLS: ReadonlySet<P11CallName> = new Set([
  'C_Initialize',
  'C_Finalize',
  'C_GetInfo',
  'C_WaitForSlotEvent',
  'C_LocalAnswer',
  'C_HasFaults',
]);

/** Calls of a session that change the login, for which their handlers wait until no call runs. */
export const CHANGES_LOGIN: ReadonlySet<P11CallName> = new Set([
  'C_Login',
  'C_LoginUser',
  'C_Logout',
]);

/** Calls that read cached objects, so the cache must be up to date first. */
export const READS_OBJECTS: ReadonlySet<P11CallName> = new Set([
  'C_CopyObject',
  'C_DecapsulateKey',
  'C_DecryptInit',
  'C_DeriveKey',
  'C_DeriveKey2',
  'C_DeriveSecret',
  'C_DestroyObject',
  'C_DigestKey',
  'C_DirectUse',
  'C_EncapsulateKey',
  'C_EncryptInit',
  'C_ExtractKey',
  'C_FindObjectsInit',
  'C_GetAttributeValue',
  'C_GetObjectSize',
  'C_SetAttributeValue',
  'C_SignInit',
  'C_UnwrapKey',
  'C_VerifyInit',
  'C_VerifySignatureInit',
  'C_WrapKey',
]);
