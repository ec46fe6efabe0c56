// What the JCE provider may do that AWS's PKCS #11 library may not (jce/DESIGN.md).
import { CKA, CKK, CKO } from '../../../core/pkcs11.js';
import type { Application } from '../application.js';
import { fail, withReturnValues } from '../failure.js';
import { CKD_NULL } from '../operations/parameters.js';
import type { Handler, Handlers } from './handlers.js';
import { DERIVATION_CALLS } from './derivation-calls.js';
import { OBJECT_CALLS } from './object-calls.js';

const EXTRACTION_OFF = 'run configure-jce --enable-clear-key-extraction-in-software first';
const EXTRACTION_ERRORS = {
  HsmUsageRefused: 'KEY_UNEXTRACTABLE',
  HsmRoleRefused: 'KEY_UNEXTRACTABLE',
  HsmQuorumRefused: 'KEY_UNEXTRACTABLE',
} as const;

const SHARED_SECRET = [
  { type: CKA.CLASS, value: CKO.SECRET_KEY },
  { type: CKA.KEY_TYPE, value: CKK.GENERIC_SECRET },
];

const deriveKey = DERIVATION_CALLS.C_DeriveKey as Handler<'C_DeriveKey'>;
const destroyObject = OBJECT_CALLS.C_DestroyObject as Handler<'C_DestroyObject'>;

async function extract(application: Application, handle: number, at: number): Promise<Uint8Array> {
  const { view } = application.session(handle);
  const key = view.objectAt(at);
  if (!key?.isKey) throw fail('KEY_HANDLE_INVALID');
  const fields = { keyId: key.id, isExtraction: true };
  const revealed = view.session.run('object-reveal', fields, application.call(), key.id);
  return (await withReturnValues(EXTRACTION_ERRORS, revealed)).value;
}

export const JCE_CALLS: Handlers = {
  // a key store makes a session key persistent by copying it
  C_CopyObject: OBJECT_CALLS.C_CopyObject,
  C_ExtractKey: async (application, [handle, key]) => {
    if (!application.options.cloudHsm?.clearKeyExtraction)
      throw fail('KEY_UNEXTRACTABLE', EXTRACTION_OFF);
    return [await extract(application, handle, key)];
  },
  C_DeriveSecret: async (application, [handle, mechanism, base]) => {
    const { parameter } = mechanism ?? {};
    if (parameter?.kind !== 'ecdh' || parameter.kdf !== CKD_NULL)
      throw fail('MECHANISM_INVALID', 'only ECDH without a KDF returns its secret');
    const [secret] = await deriveKey(application, [handle, mechanism, base, SHARED_SECRET]);
    try {
      return [await extract(application, handle, secret)];
    } finally {
      await destroyObject(application, [handle, secret]);
    }
  },
};
