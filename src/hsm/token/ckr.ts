import { createPrivateKey } from 'node:crypto';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { CKR, ckrName } from '../../core/pkcs11.js';

/** A PKCS#11 call that did not return CKR_OK: the `cause` of a token's KeyspanError. */
export class CkrFailure extends Error {
  override readonly name = 'CkrFailure';
  /** the return value */
  readonly ckr: number;

  constructor(ckr: number, call: string) {
    super(`${call}: ${ckrName(ckr)}`);
    this.ckr = ckr;
  }
}

/**
 * Maps return values to the error codes that the HSM's client gets. All others are device errors.
 */
const ERROR_CODES: ReadonlyMap<number, ErrorCode> = new Map([
  [CKR.ENCRYPTED_DATA_INVALID, 'HsmDataInvalid'],
  [CKR.ENCRYPTED_DATA_LEN_RANGE, 'HsmDataInvalid'],
  [CKR.AEAD_DECRYPT_FAILED, 'HsmDataInvalid'],
  [CKR.DATA_INVALID, 'HsmDataInvalid'],
  [CKR.DATA_LEN_RANGE, 'HsmDataInvalid'],
  [CKR.SIGNATURE_INVALID, 'HsmDataInvalid'],
  [CKR.SIGNATURE_LEN_RANGE, 'HsmDataInvalid'],
  [CKR.WRAPPED_KEY_INVALID, 'HsmDataInvalid'],
  [CKR.WRAPPED_KEY_LEN_RANGE, 'HsmDataInvalid'],
  [CKR.KEY_HANDLE_INVALID, 'HsmKeyNotFound'],
  [CKR.OBJECT_HANDLE_INVALID, 'HsmKeyNotFound'],
  [CKR.WRAPPING_KEY_HANDLE_INVALID, 'HsmKeyNotFound'],
  [CKR.UNWRAPPING_KEY_HANDLE_INVALID, 'HsmKeyNotFound'],
  [CKR.KEY_FUNCTION_NOT_PERMITTED, 'HsmUsageRefused'],
  [CKR.KEY_NOT_WRAPPABLE, 'HsmUsageRefused'],
  [CKR.KEY_UNEXTRACTABLE, 'HsmUsageRefused'],
  [CKR.KEY_TYPE_INCONSISTENT, 'HsmUsageRefused'],
  [CKR.ACTION_PROHIBITED, 'HsmUsageRefused'],
  // SoftHSM returns this for a mechanism that CKA_ALLOWED_MECHANISMS does not list
  [CKR.MECHANISM_INVALID, 'HsmUsageRefused'],
  [CKR.SESSION_COUNT, 'HsmBusy'],
  [CKR.TOKEN_RESOURCE_EXCEEDED, 'HsmBusy'],
  [CKR.USER_NOT_LOGGED_IN, 'HsmPhase'],
]);

/**
 * The PKCS#11 return value behind an error of the binding, a CkrFailure, or a KeyspanError from
 * `tokenError`. `undefined` when no PKCS#11 call failed.
 */
export function extractCkr(error: unknown): number | undefined {
  if (error instanceof KeyspanError) return extractCkr(error.cause);
  if (error instanceof CkrFailure) return error.ckr;
  if (!(error instanceof Error)) return undefined;
  // most errors of pkcs11js have a `code`; those of C_FindObjects only have the message
  // CKR_NAME:number
  if ('code' in error && typeof error.code === 'number' && error.code !== 0) return error.code;
  const match = /^CKR_\w+:(\d+)/.exec(error.message);
  return match ? Number(match[1]) : undefined;
}

/**
 * Maps an error of a PKCS#11 call to a KeyspanError. Other errors are bugs and pass through
 * unchanged.
 * @param call the C_ function or its purpose; must not contain secrets
 */
export function tokenError(error: unknown, call: string): unknown {
  if (error instanceof KeyspanError) return error;
  const ckr = extractCkr(error);
  if (ckr === undefined) return error;
  clearOpensslErrors();
  return new KeyspanError(ERROR_CODES.get(ckr) ?? 'HsmDeviceError', undefined, {
    cause: new CkrFailure(ckr, call),
  });
}

const INVALID_KEY = Buffer.alloc(0);

/**
 * SoftHSM shares this process's OpenSSL. Its errors stay in the thread's error queue, which would
 * make the next key that Node parses seem invalid. Parsing an invalid key empties the queue.
 */
export function clearOpensslErrors(): void {
  try {
    createPrivateKey({ key: INVALID_KEY, format: 'der', type: 'pkcs8' });
  } catch {
    // expected
  }
}

/** Runs one PKCS#11 call and maps its error. */
export function attempt<T>(call: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw tokenError(error, call);
  }
}
