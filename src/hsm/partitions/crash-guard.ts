import { abortsOnGcmWithoutData } from '../../core/pkcs11-libraries/gcm-probe.js';
import { CKA, CKK, CKM, CKR } from '../../core/pkcs11.js';
import type { P11Value } from '../../protocol/p11/attributes.js';
import type { P11Arg, P11CallName } from '../../protocol/p11/calls.js';
import { isGcmWithoutData, type P11Mechanism } from '../../protocol/p11/mechanism.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import { KeyInspector } from './key-inspector.js';
import { callNative } from './native-calls.js';

const CKM_DSA = 0x11;
const SINGLE_PART_RSA = [CKM.RSA_PKCS, CKM.RSA_X_509, CKM.RSA_PKCS_OAEP, CKM.RSA_PKCS_PSS];
/** the RSA mechanisms that hash with MD5, SHA-1 or SHA-2, and pad with PKCS #1 v1.5 or PSS */
const HASHING_RSA = [0x05, 0x06, 0x0e, 0x40, 0x41, 0x42, 0x43, 0x44, 0x45, 0x46, 0x47];
const RSA: ReadonlySet<number> = new Set([...SINGLE_PART_RSA, ...HASHING_RSA]);
/** plain DSA, and DSA with SHA-1 or SHA-2 */
const DSA: ReadonlySet<number> = new Set([CKM_DSA, 0x12, 0x13, 0x14, 0x15, 0x16]);
const SINGLE_PART: ReadonlySet<number> = new Set([...SINGLE_PART_RSA, CKM_DSA]);

type Purpose = 'Sign' | 'Verify' | 'Encrypt' | 'Decrypt';
const INIT = /^C_(Sign|Verify|Encrypt|Decrypt)Init$/;
const NOTHING = new Uint8Array(0);

/** An active operation with RSA or DSA. */
interface Operation {
  readonly purpose: Purpose;
  readonly mechanism: number;
  /** the length of a signature or block */
  readonly size: number;
  /** whether the key has the wrong type or lacks a component */
  readonly isKeyUnusable: boolean;
  hasParts: boolean;
}

const isEmpty = (value: P11Value): boolean => !(value instanceof Uint8Array) || value.length === 0;

/** Returns the length in bytes of a big-endian number, ignoring leading zeros. */
function countDigits(value: P11Value): number {
  const first = value instanceof Uint8Array ? value.findIndex((byte) => byte !== 0) : -1;
  return first < 0 ? 0 : (value as Uint8Array).length - first;
}

/** Direct calls must ask this too, because it depends on a parameter and not on the key. */
export const isFatalGcm = (mechanism: P11Mechanism | null): boolean =>
  isGcmWithoutData(mechanism) && abortsOnGcmWithoutData();

/**
 * Refuses the arguments that are known to crash SoftHSM2 2.6.1, which accepts a key of any type for
 * RSA and DSA signatures and never validates a key's components. Only the call that would crash is
 * refused, with the error that SoftHSM2 returns for similar calls that do not crash it.
 */
export class CrashGuard {
  readonly #library: LibraryCopy;
  readonly #keys: KeyInspector;
  /** by session */
  readonly #operations = new Map<number, Operation>();

  /** @param session a session that is hidden from the application */
  constructor(library: LibraryCopy, session: number) {
    this.#library = library;
    this.#keys = new KeyInspector(library, session);
  }

  /**
   * Returns an error code if the call must not reach SoftHSM2. Like any other error, this
   * terminates the active operation.
   */
  check(name: P11CallName, args: readonly P11Arg[]): number | undefined {
    const [session, mechanism, key] = args as [number, P11Mechanism | null, number];
    const isCipherInit = name === 'C_EncryptInit' || name === 'C_DecryptInit';
    if (isCipherInit && isFatalGcm(mechanism)) return CKR.FUNCTION_FAILED;
    if (name === 'C_WrapKey' || name === 'C_UnwrapKey') {
      const isBad = RSA.has(mechanism?.type ?? 0) && this.#isIncompleteRsa(key);
      const isWrappedBad = name === 'C_WrapKey' && this.#isIncompleteGroupKey(args[3] as number);
      return isBad || isWrappedBad ? CKR.GENERAL_ERROR : undefined;
    }
    if (name === 'C_DeriveKey' && mechanism?.type === CKM.ECDH1_DERIVE) {
      return this.#hasUnknownCurve(key) ? CKR.GENERAL_ERROR : undefined;
    }
    if (name === 'C_DeriveKey' && mechanism?.type === CKM.DH_PKCS_DERIVE) {
      return this.#isIncompleteGroupKey(key) ? CKR.GENERAL_ERROR : undefined;
    }
    if (name === 'C_VerifyInit' && mechanism?.type === CKM.ECDSA) return this.#checkEcdsa(key);
    const operation = this.#operations.get(session);
    const rv = operation && checkResult(operation, name, args);
    if (operation && rv !== undefined) this.#abort(session, operation.purpose);
    return rv;
  }

  /** Updates the tracked state of an operation after one of its calls. */
  note(
    name: P11CallName,
    args: readonly P11Arg[],
    result: { isDone: boolean; isActive: boolean },
  ): void {
    const [session, mechanism, key] = args as [number, P11Mechanism, number];
    if (!result.isActive) return this.forget(session);
    if (!result.isDone) return;
    const active = this.#operations.get(session);
    if (active) active.hasParts ||= name.endsWith('Update');
    const purpose = INIT.exec(name)?.[1] as Purpose | undefined;
    const operation = purpose && this.#describe(purpose, mechanism.type, key);
    if (operation) this.#operations.set(session, operation);
  }

  forget(session: number): void {
    this.#operations.delete(session);
  }

  /**
   * Whether an operation may be called directly. Direct calls bypass this guard, so only operations
   * that are safe with any data are allowed.
   */
  allowsDirect(init: P11CallName, mechanism: number, key: number): boolean {
    const purpose = INIT.exec(init)?.[1] as Purpose | undefined;
    if (!purpose || mechanism === CKM.RSA_X_509) return false;
    if (mechanism === CKM.ECDSA) return this.#checkEcdsa(key) === undefined;
    return this.#describe(purpose, mechanism, key)?.isKeyUnusable !== true;
  }

  #describe(purpose: Purpose, mechanism: number, key: number): Operation | undefined {
    const common = { purpose, mechanism, hasParts: false };
    if (RSA.has(mechanism)) {
      const [modulus, exponent] = this.#keys.read(key, [CKA.MODULUS, CKA.PUBLIC_EXPONENT]);
      const isKeyUnusable = isEmpty(modulus) || isEmpty(exponent);
      return { ...common, size: countDigits(modulus), isKeyUnusable };
    }
    if (!DSA.has(mechanism)) return undefined;
    const [subprime] = this.#keys.read(key, [CKA.SUBPRIME]);
    const isKeyUnusable = isEmpty(subprime) || this.#isIncompleteGroupKey(key);
    return { ...common, size: 2 * countDigits(subprime), isKeyUnusable };
  }

  /** Whether a DSA or DH key has an empty component. */
  #isIncompleteGroupKey(key: number): boolean {
    const numbers = this.#keys.read(key, [CKA.PRIME, CKA.SUBPRIME, CKA.BASE, CKA.VALUE]);
    if (numbers[0] === undefined) return false;
    if (numbers.some((one) => one !== undefined && isEmpty(one))) return true;
    return numbers[3] === undefined && this.#keys.hasEmptyValue(key);
  }

  #isIncompleteRsa(key: number): boolean {
    const [type, ...numbers] = this.#keys.read(key, [
      CKA.KEY_TYPE,
      CKA.MODULUS,
      CKA.PUBLIC_EXPONENT,
    ]);
    return type === CKK.RSA && numbers.some(isEmpty);
  }

  #hasUnknownCurve(key: number): boolean {
    const [type, curve] = this.#keys.read(key, [CKA.KEY_TYPE, CKA.EC_PARAMS]);
    return type === CKK.EC && curve instanceof Uint8Array && !this.#keys.isKnownCurve(curve);
  }

  /**
   * SoftHSM2 crashes if the key has a point but no curve that ECDSA can use, as with an Edwards
   * key.
   */
  #checkEcdsa(key: number): number | undefined {
    const [mayVerify, curve, point] = this.#keys.read(key, [
      CKA.VERIFY,
      CKA.EC_PARAMS,
      CKA.EC_POINT,
    ]);
    if (mayVerify !== true || isEmpty(point)) return undefined;
    return this.#keys.isKnownCurve((curve ?? NOTHING) as Uint8Array)
      ? undefined
      : CKR.KEY_TYPE_INCONSISTENT;
  }

  /**
   * Aborts the active operation. PKCS #11 2.40 has no function for this, but these deliberately
   * invalid calls terminate it.
   */
  #abort(session: number, purpose: Purpose): void {
    if (purpose === 'Encrypt' || purpose === 'Decrypt') {
      this.#library.call(`C_${purpose}Final`, [session, 0, 0]);
      return;
    }
    callNative(this.#library, `C_${purpose}Update`, [session, NOTHING]);
    callNative(this.#library, `C_${purpose}`, [session, NOTHING, purpose === 'Sign' ? 0 : NOTHING]);
  }
}

/** Checks a call that would compute the operation's result. */
function checkResult(
  operation: Operation,
  name: P11CallName,
  args: readonly P11Arg[],
): number | undefined {
  const { purpose, mechanism, size, isKeyUnusable, hasParts } = operation;
  const isFinal = name === `C_${purpose}Final` && !SINGLE_PART.has(mechanism);
  const isWhole = name === `C_${purpose}` && !hasParts && args[1] !== null;
  const last = args.at(-1);
  // with any other size, SoftHSM2 only returns the required length or rejects the signature's
  // length
  const computes =
    last instanceof Uint8Array ? last.length === size : typeof last === 'number' && last >= size;
  if (!computes || !(isFinal || isWhole)) return undefined;
  if (isKeyUnusable) return purpose === 'Verify' ? CKR.SIGNATURE_INVALID : CKR.GENERAL_ERROR;
  const isPadded = mechanism === CKM.RSA_X_509 && purpose !== 'Decrypt';
  return isPadded && (args[1] as Uint8Array).length > size ? CKR.DATA_LEN_RANGE : undefined;
}
