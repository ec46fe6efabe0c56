import { asBuffer } from '../../core/bytes.js';
import { CKA, CKM } from '../../core/pkcs11.js';
import type { P11Attribute } from './attributes.js';
import type { P11Arg, P11CallName } from './calls.js';
import type { P11Mechanism } from './mechanism.js';

/** What the daemon and the HSMs need to know about a call that is relayed to SoftHSM2. */
export interface RelayedCall {
  /** the positions of object handles among its arguments */
  readonly objects: readonly number[];
  /**
   * What the call does.
   * `operation`: starts, continues or ends the session's operation.
   * `create`: returns new objects.
   * `change`: changes or destroys the object passed to it.
   * `pin`: sets a PIN.
   * `session`: opens or closes a session, or changes the login.
   */
  readonly effect: 'none' | 'operation' | 'create' | 'change' | 'pin' | 'session';
}

const relayed = (effect: RelayedCall['effect'], ...objects: number[]): RelayedCall => ({
  effect,
  objects,
});
const STEP = relayed('operation');
const KEY_INIT = relayed('operation', 2);

/** The calls that are relayed to a SoftHSM2 instance in the `softhsm` profile. */
export const RELAYED_CALLS: { readonly [N in P11CallName]?: RelayedCall } = {
  C_OpenSession: relayed('session'),
  C_CloseSession: relayed('session'),
  C_GetSessionInfo: relayed('none'),
  C_Login: relayed('session'),
  C_Logout: relayed('session'),
  C_InitPIN: relayed('pin'),
  C_SetPIN: relayed('pin'),
  C_GetOperationState: relayed('none'),
  C_SetOperationState: relayed('none', 2, 3),
  C_CreateObject: relayed('create'),
  C_CopyObject: relayed('create', 1),
  C_DestroyObject: relayed('change', 1),
  C_GetObjectSize: relayed('none', 1),
  C_GetAttributeValue: relayed('none', 1),
  C_SetAttributeValue: relayed('change', 1),
  C_FindObjectsInit: STEP,
  C_FindObjectsFinal: STEP,
  C_EncryptInit: KEY_INIT,
  C_Encrypt: STEP,
  C_EncryptUpdate: STEP,
  C_EncryptFinal: STEP,
  C_DecryptInit: KEY_INIT,
  C_Decrypt: STEP,
  C_DecryptUpdate: STEP,
  C_DecryptFinal: STEP,
  C_DigestInit: STEP,
  C_Digest: STEP,
  C_DigestUpdate: STEP,
  C_DigestKey: relayed('operation', 1),
  C_DigestFinal: STEP,
  C_SignInit: KEY_INIT,
  C_Sign: STEP,
  C_SignUpdate: STEP,
  C_SignFinal: STEP,
  C_SignRecoverInit: KEY_INIT,
  C_SignRecover: STEP,
  C_VerifyInit: KEY_INIT,
  C_Verify: STEP,
  C_VerifyUpdate: STEP,
  C_VerifyFinal: STEP,
  C_VerifyRecoverInit: KEY_INIT,
  C_VerifyRecover: STEP,
  C_DigestEncryptUpdate: STEP,
  C_DecryptDigestUpdate: STEP,
  C_SignEncryptUpdate: STEP,
  C_DecryptVerifyUpdate: STEP,
  C_GenerateKey: relayed('create'),
  C_GenerateKeyPair: relayed('create'),
  C_WrapKey: relayed('none', 2, 3),
  C_UnwrapKey: relayed('create', 2),
  C_DeriveKey: relayed('create', 2),
  C_DeriveKey2: relayed('create', 2),
  C_SeedRandom: relayed('none'),
  C_GenerateRandom: relayed('none'),
};

/** Finds the bytes of the object handle that a call has in its mechanism's parameter, if any. */
export function findParameterKey(call: P11CallName, args: readonly P11Arg[]): Buffer | undefined {
  const { type, parameter } =
    (call.startsWith('C_DeriveKey') && (args[1] as P11Mechanism | null)) || {};
  if (type !== CKM.CONCATENATE_BASE_AND_KEY || parameter?.kind !== 'bytes') return undefined;
  return parameter.bytes.length === 8 ? asBuffer(parameter.bytes) : undefined;
}

const asksForToken = (arg: P11Arg): boolean =>
  Array.isArray(arg) &&
  (arg as readonly P11Attribute[]).some(({ type, value }) => type === CKA.TOKEN && value === true);

/**
 * Whether a call may change the token's files.
 * @param isTokenObject whether the first object among its arguments is on the token
 */
export function mayWrite(
  call: P11CallName,
  args: readonly P11Arg[],
  isTokenObject: boolean,
): boolean {
  const effect = RELAYED_CALLS[call]?.effect;
  if (effect === 'change') return isTokenObject;
  if (effect !== 'create') return effect === 'pin';
  return args.some(asksForToken) || (call === 'C_CopyObject' && isTokenObject);
}
