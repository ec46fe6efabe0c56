import { isKeyspanError } from '../../core/errors.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import type { CallResult } from '../server/application.js';
import { P11Failure } from '../server/failure.js';

const NO_OBJECT =
  'it never existed, was destroyed, needs a login, was lost with its session or HSM, ' +
  'or is from before C_Finalize';

/** The general meaning of each return value. For many of them, no more specific reason exists. */
const MEANINGS: { readonly [N in keyof typeof CKR]?: string } = {
  HOST_MEMORY: 'the token ran out of memory',
  SLOT_ID_INVALID: 'no slot has this id; C_GetSlotList returns the current ones',
  GENERAL_ERROR: 'the token does not say why',
  FUNCTION_FAILED: 'the token does not say why',
  ARGUMENTS_BAD: 'an argument is NULL, empty or out of range',
  NO_EVENT: 'no slot has changed',
  ATTRIBUTE_READ_ONLY: 'the token refused to set an attribute, and does not say which',
  ATTRIBUTE_SENSITIVE: 'the key is sensitive or not extractable, so its value cannot be read',
  ATTRIBUTE_TYPE_INVALID: 'the template has an attribute that this kind of object does not have',
  ATTRIBUTE_VALUE_INVALID: 'an attribute in the template has an invalid value or length',
  ACTION_PROHIBITED: "the object's attributes forbid this",
  DATA_INVALID: 'the mechanism cannot process this data',
  DATA_LEN_RANGE: 'the mechanism cannot process data of this length',
  DEVICE_ERROR: 'the HSM failed during the call',
  DEVICE_MEMORY: 'a limit on the number of tokens or objects, or on their size, was reached',
  DEVICE_REMOVED: 'the token was deleted, or no HSM that has it is in service',
  ENCRYPTED_DATA_INVALID: 'the ciphertext does not match the key, IV, padding or additional data',
  ENCRYPTED_DATA_LEN_RANGE: 'the mechanism never produces a ciphertext of this length',
  FUNCTION_NOT_PARALLEL: 'this legacy function always fails',
  FUNCTION_NOT_SUPPORTED: 'the token does not implement this function',
  FUNCTION_REJECTED: 'the token rejected the request',
  KEY_HANDLE_INVALID: `no key has this handle: ${NO_OBJECT}`,
  KEY_SIZE_RANGE: "the key's size does not suit the mechanism",
  KEY_TYPE_INCONSISTENT: "the key's type does not suit the mechanism",
  KEY_INDIGESTIBLE: 'only a key that is extractable and not sensitive can be digested',
  KEY_FUNCTION_NOT_PERMITTED: "the key's attributes do not allow this use",
  KEY_NOT_WRAPPABLE: 'this key cannot be wrapped with this mechanism and wrapping key',
  KEY_UNEXTRACTABLE: 'CKA_EXTRACTABLE is false on the key to wrap',
  MECHANISM_INVALID: 'the mechanism cannot be used for this call',
  MECHANISM_PARAM_INVALID: "the mechanism's parameter is missing or invalid",
  OBJECT_HANDLE_INVALID: `no object has this handle: ${NO_OBJECT}`,
  OPERATION_ACTIVE: 'the session has an unfinished operation; finish it or use another session',
  OPERATION_NOT_INITIALIZED:
    'the session has no such operation: its Init was not called or failed, or it has ended',
  PIN_INCORRECT: 'the PIN is wrong',
  PIN_LEN_RANGE: 'the PIN is too short or too long; C_GetTokenInfo gives the range',
  PIN_LOCKED: 'the user is locked after too many wrong passwords',
  SESSION_CLOSED: 'the session was closed during the call',
  SESSION_COUNT: 'the application has too many open sessions',
  SESSION_HANDLE_INVALID: 'no open session has this handle',
  SESSION_PARALLEL_NOT_SUPPORTED: 'the flags must include CKF_SERIAL_SESSION',
  SESSION_ASYNC_NOT_SUPPORTED:
    'the token has no asynchronous sessions; leave out CKF_ASYNC_SESSION',
  SESSION_READ_ONLY: 'changing the token needs a session opened with CKF_RW_SESSION',
  SESSION_EXISTS: 'a token cannot be initialized while it has open sessions',
  SESSION_READ_ONLY_EXISTS: 'the security officer cannot log in while a read-only session is open',
  SESSION_READ_WRITE_SO_EXISTS: 'the security officer is logged in, so sessions must be read-write',
  SIGNATURE_INVALID: 'the signature does not match the data, key and mechanism',
  SIGNATURE_LEN_RANGE: "the signature's length does not match the key and mechanism",
  TEMPLATE_INCOMPLETE: 'the template lacks a required attribute',
  TEMPLATE_INCONSISTENT: "the template's attributes conflict with each other or the mechanism",
  TOKEN_NOT_PRESENT: 'the slot has no token',
  TOKEN_NOT_RECOGNIZED: 'this is the free slot, whose token is not initialized',
  UNWRAPPING_KEY_HANDLE_INVALID: `no key has the unwrapping key's handle: ${NO_OBJECT}`,
  UNWRAPPING_KEY_SIZE_RANGE: "the unwrapping key's size does not suit the mechanism",
  UNWRAPPING_KEY_TYPE_INCONSISTENT: "the unwrapping key's type does not suit the mechanism",
  USER_ALREADY_LOGGED_IN: "the user is already logged in; an application's sessions share a login",
  USER_NOT_LOGGED_IN: 'the call needs C_Login as CKU_USER first',
  USER_PIN_NOT_INITIALIZED: 'the security officer has not set a user PIN with C_InitPIN',
  USER_TYPE_INVALID: 'the user type must be CKU_SO, CKU_USER or CKU_CONTEXT_SPECIFIC',
  USER_ANOTHER_ALREADY_LOGGED_IN: 'the other user type is logged in; call C_Logout first',
  WRAPPED_KEY_INVALID: 'the wrapped key does not match the unwrapping key, mechanism or template',
  WRAPPED_KEY_LEN_RANGE: 'the mechanism never produces a wrapped key of this length',
  WRAPPING_KEY_HANDLE_INVALID: `no key has the wrapping key's handle: ${NO_OBJECT}`,
  WRAPPING_KEY_SIZE_RANGE: "the wrapping key's size does not suit the mechanism",
  WRAPPING_KEY_TYPE_INCONSISTENT: "the wrapping key's type does not suit the mechanism",
  RANDOM_SEED_NOT_SUPPORTED: "the HSM's random number generator accepts no seed",
  DOMAIN_PARAMS_INVALID: 'the domain parameters are invalid',
  CURVE_NOT_SUPPORTED: 'the token does not have this curve',
  PARAMETER_SET_NOT_SUPPORTED: 'the token does not have this parameter set',
  BUFFER_TOO_SMALL: 'the buffer is too small for the result',
  STATE_UNSAVEABLE: 'the state of an operation cannot be saved',
  CRYPTOKI_NOT_INITIALIZED: 'C_Initialize was not called, or C_Finalize was',
  CRYPTOKI_ALREADY_INITIALIZED: 'C_Initialize was already called',
};

export const explainReturnValue = (rv: number): string =>
  MEANINGS[ckrName(rv).slice('CKR_'.length) as keyof typeof CKR] ??
  'the token returned a code that Keyspan cannot explain';

/**
 * Returns the reason given by the code that refused the call, or the reason that is evident from
 * the reply.
 * @returns undefined if only the return value is known
 */
export function findGivenReason(
  { call, args }: P11Request,
  result: CallResult,
  rv: number,
): string | undefined {
  if (result.values) {
    const [first] = result.values;
    if (call === 'C_GetAttributeValue') return explainUnread(first as P11Attribute[], rv);
    return `the buffer holds ${args.at(-1) as number}, but the result needs ${first as number}`;
  }
  const { error } = result;
  if (error instanceof P11Failure) return error.reason;
  if (!isKeyspanError(error)) return 'an internal error occurred; see keyspan logs';
  // the HSM's message could quote the user name, which is part of the PIN
  if (rv === CKR.PIN_INCORRECT) return 'the user name or password is wrong';
  return rv === CKR.PIN_LOCKED ? undefined : error.message;
}

function explainUnread(attributes: readonly P11Attribute[], rv: number): string {
  const unread = attributes.filter(({ value }) => value === undefined);
  const names = unread.map(({ type }) => nameAttribute(type)).join(', ') || 'an attribute';
  // the reply has a single return value for all the attributes, so their individual reasons are
  // unknown
  if (unread.length > 1) return `${names} are each sensitive, absent or too long for the buffer`;
  if (rv === CKR.BUFFER_TOO_SMALL) return `the buffer is too small for ${names}`;
  if (rv !== CKR.ATTRIBUTE_SENSITIVE) return `the object does not have ${names}`;
  return `${names} cannot be read, because the key is sensitive or not extractable`;
}
