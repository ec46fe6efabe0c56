// What a drill needs to know about a call from its name, such as `C_Sign` or `kms:Decrypt`.
import { isCryptographic, isMutating } from '../../aws/kms.js';

/** A test of a call's name. */
export type Kind = Pick<RegExp, 'test'>;

const ofKms = (test: (action: string) => boolean): Kind => ({
  test: (name) => name.startsWith('kms:') && test(name.slice('kms:'.length)),
});

/** The calls that create another object each time. */
export const PKCS11_CREATIONS =
  /^C_(?:(?:Generate|Unwrap|Derive|(?:En|De)capsulate)Key|GenerateKeyPair|(?:Create|Copy)Object)$/;
const PKCS11_OPERATIONS =
  /^C_(?:Sign|Decrypt|Encrypt|Verify|VerifySignature)(?:Final|Message|MessageNext)?$/;
const PKCS11_KEY_USES = /^C_(?:(?:Wrap|Unwrap|Extract|(?:En|De)capsulate)Key|Derive\w+)$/;

// in each list, a drill prefers the earlier kinds
export const PKCS11_CHANGES = [PKCS11_CREATIONS, /^C_(?:DestroyObject|SetAttributeValue)$/];
export const PKCS11_WORK: readonly Kind[] = [
  { test: (name) => PKCS11_OPERATIONS.test(name) || PKCS11_KEY_USES.test(name) },
  ...PKCS11_CHANGES,
  /^C_(?:GenerateRandom|Digest|DigestFinal)$/,
  /^C_FindObjectsInit$/,
];
export const ATTRIBUTE_READ = 'C_GetAttributeValue';
export const KMS_WORK: readonly Kind[] = [ofKms(isCryptographic), /^kms:/];
export const KMS_CHANGES: readonly Kind[] = [/^kms:CreateKey$/, /^kms:Create/, ofKms(isMutating)];

const CLOUDHSM_CHANGES = /^cloudhsm:(?!Describe|Get|List)/;
export const AWS_CALLS: readonly Kind[] = [
  ofKms(isCryptographic),
  ofKms(isMutating),
  CLOUDHSM_CHANGES,
  /^(?:kms|cloudhsm):/,
];

const isOneOf = (kinds: readonly Kind[], name: string): boolean =>
  kinds.some((kind) => kind.test(name));

/** Whether a call uses a key for cryptography, as most calls in production do. */
export const usesCryptography = (name: string): boolean =>
  isOneOf([PKCS11_OPERATIONS, PKCS11_KEY_USES, ofKms(isCryptographic)], name);

/** Whether any failure can be injected at one such call. */
export const canFail = (name: string): boolean =>
  name === ATTRIBUTE_READ || isOneOf([...AWS_CALLS, ...PKCS11_WORK], name);

export const isAwsChange = (name: string): boolean =>
  isOneOf([ofKms(isMutating), CLOUDHSM_CHANGES], name);

/** Whether a call is a change, and no cryptographic operation as C_UnwrapKey is. */
export const isPlainChange = (name: string): boolean =>
  isAwsChange(name) || (isOneOf(PKCS11_CHANGES, name) && !PKCS11_KEY_USES.test(name));

/** Whether a call belongs to a search. Libraries read the attributes of each object found. */
export const isSearch = (name: string): boolean =>
  name.startsWith('C_FindObjects') || name === ATTRIBUTE_READ;

/** Whether a call is a cryptographic operation or a change, which no run may lose. */
export const isWork = (name: string): boolean =>
  isAwsChange(name) ||
  (isOneOf([ofKms(isCryptographic), ...PKCS11_WORK], name) && name !== 'C_FindObjectsInit');

export const AWS_REMOVALS =
  /:(?:Delete|Disable|Disconnect|Re(?:tire|voke)Grant|ScheduleKeyDeletion|Untag)/;

export const CLEANS_UP = /^C_(?:Close|Logout|DestroyObject|SessionCancel|GetSessionInfo)/;

/** Whether a call does a program's work, as opposed to preparing for it or cleaning up after it. */
export const isOperation = (name: string): boolean =>
  name.startsWith('kms:') || (PKCS11_WORK.some((kind) => kind.test(name)) && !CLEANS_UP.test(name));

/** An operation may be repeated in parts, or at once, so C_SignFinal counts as C_Sign does. */
export const nameOperation = (name: string): string => name.replace(/Final$/, '');

/** Names the call with which an operation begins, if it has several. */
export const nameInit = (name: string): string => name.replace(/(?:Init|Update|Final)?$/, 'Init');

/** The errors that tell a program that a session is gone for good. */
export const LOST_SESSION = /^CKR_(?:SESSION_HANDLE_INVALID|SESSION_CLOSED|DEVICE_REMOVED)$/;
