import { sign, verify } from '../../../src/hsm/token/cryptography/signature.js';
import {
  signatureInput,
  type SignatureMechanism,
  type SigningKey,
} from '../../../src/hsm/token/cryptography/signature-mechanism.js';
import type { Handle, Token } from '../../../src/hsm/token/token.js';

/** Helpers that sign and verify in one step. */
export const signAs = (
  token: Token,
  key: SigningKey & { readonly handle: Handle },
  mechanism: SignatureMechanism,
  data: Uint8Array,
): Buffer => sign(token, key.handle, signatureInput(mechanism, data, key));

export const verifyAs = (
  token: Token,
  key: SigningKey & { readonly spki: Uint8Array },
  mechanism: SignatureMechanism,
  given: { readonly data: Uint8Array; readonly signature: Uint8Array },
): boolean => verify(token, key.spki, signatureInput(mechanism, given.data, key), given.signature);
