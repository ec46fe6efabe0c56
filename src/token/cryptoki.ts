import { createRequire } from 'node:module';
import type pkcs11js from 'pkcs11js';
import { KeyspanError } from '../core/errors.js';

const load = createRequire(import.meta.url);
/**
 * The native addon of pkcs11js, whose version is pinned. Its JavaScript wrapper is skipped, because
 * it copies 658 constants and wraps each function up to three times, which took a fifteenth of an
 * HSM's startup time.
 */
const addon = load('pkcs11js/build/Release/pkcs11.node') as typeof pkcs11js;

/** A PKCS#11 module with the full pkcs11js API, as graphene-pk11 needs it. */
export type FullBinding = pkcs11js.PKCS11;

/** Functions that work only in the full binding. */
type LeftOut =
  | `${string}${'Async' | 'Callback' | 'Recover'}`
  | `C_Digest${string}`
  | `${string}crypt${string}${'Update' | 'Final'}`;

/**
 * A loaded PKCS#11 module: its C_ functions, all synchronous. Error messages have the format
 * CKR_NAME:number.
 */
export type Cryptoki = Omit<FullBinding, LeftOut>;
/** An object, session or slot handle: 8 bytes in native byte order, valid in all threads. */
export type Handle = Buffer;
/** Attributes for creating or copying an object. */
export type Template = pkcs11js.Template;
export type Mechanism = pkcs11js.Mechanism;

/** The binding's identifiers of mechanism parameter structures. */
export const PARAMS = {
  GCM: addon.CK_PARAMS_AES_GCM_v240,
  RSA_OAEP: addon.CK_PARAMS_RSA_OAEP,
  RSA_PSS: addon.CK_PARAMS_RSA_PSS,
  ECDH: addon.CK_PARAMS_EC_DH,
} as const;

/** The addon returns the length of the result, although the package's types say otherwise. */
const filled = (output: Buffer, length: unknown): Buffer => output.subarray(0, length as number);

class Module extends addon.PKCS11 {
  override C_Encrypt(session: Handle, data: Buffer, output: Buffer): Buffer {
    return filled(output, super.C_Encrypt(session, data, output));
  }

  override C_Decrypt(session: Handle, data: Buffer, output: Buffer): Buffer {
    return filled(output, super.C_Decrypt(session, data, output));
  }

  override C_Sign(session: Handle, data: Buffer, output: Buffer): Buffer {
    return filled(output, super.C_Sign(session, data, output));
  }

  override C_SignFinal(session: Handle, output: Buffer): Buffer {
    return filled(output, super.C_SignFinal(session, output));
  }

  override C_WrapKey(...args: [Handle, Mechanism, Handle, Handle, output: Buffer]): Buffer {
    return filled(args[4], super.C_WrapKey(...args));
  }
}

/**
 * Loads a module's shared library.
 * @throws KeyspanError KeyspanConfig when the library cannot be loaded
 */
export const loadCryptoki = (library: string): Cryptoki => loadInto(new Module(), library);

/** @throws the errors of `loadCryptoki` */
export function loadFullBinding(library: string): FullBinding {
  const { PKCS11 } = load('pkcs11js') as typeof pkcs11js;
  return loadInto(new PKCS11(), library);
}

function loadInto(module: FullBinding, library: string): FullBinding {
  try {
    module.load(library);
    return module;
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', `${library} cannot be loaded as a PKCS#11 module`, {
      cause,
    });
  }
}
