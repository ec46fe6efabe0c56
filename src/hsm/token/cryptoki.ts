import pkcs11js from 'pkcs11js';
import { KeyspanError } from '../../core/errors.js';

/** A loaded PKCS#11 module. Use only its synchronous functions (see DESIGN.md). */
export type Cryptoki = pkcs11js.PKCS11;
/** An object, session or slot handle: 8 bytes in native byte order, valid in all threads. */
export type Handle = Buffer;
/** Attributes for creating or copying an object. */
export type NativeTemplate = pkcs11js.Template;
export type Mechanism = pkcs11js.Mechanism;

/** The binding's identifiers of mechanism parameter structures. */
export const PARAMS = {
  GCM: pkcs11js.CK_PARAMS_AES_GCM_v240,
  RSA_OAEP: pkcs11js.CK_PARAMS_RSA_OAEP,
  RSA_PSS: pkcs11js.CK_PARAMS_RSA_PSS,
  ECDH: pkcs11js.CK_PARAMS_EC_DH,
} as const;

/**
 * Loads a module's shared library.
 * @throws KeyspanError KeyspanConfig when the library cannot be loaded
 */
export function loadCryptoki(library: string): Cryptoki {
  const module = new pkcs11js.PKCS11();
  try {
    module.load(library);
    return module;
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', `${library} cannot be loaded as a PKCS#11 module`, {
      cause,
    });
  }
}
