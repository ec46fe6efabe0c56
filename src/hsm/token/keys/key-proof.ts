import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { CKM } from '../../../core/pkcs11.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import type { Mechanism } from '../cryptoki.js';
import type { KeyKind } from '../key-kind.js';
import { proveKey } from '../cryptography/mac.js';
import { sign, verify } from '../cryptography/signature.js';
import { signatureInput } from '../cryptography/signature-mechanism.js';
import type { Handle, Token } from '../token.js';

const PROOF_BYTES = 16;
const PROOF_TEXT = Buffer.from('keyspan proof v1');

/**
 * Proves that this HSM's copy of a key is correct. The proof is the same on every HSM. For a secret
 * key it is a CMAC. For a private key it is a hash of the public key, returned only after a test
 * signature verifies.
 * @param of `spki` is the public key, for a private key
 * @returns 16 bytes that reveal nothing about the key
 * @throws KeyspanError HsmKeyUnproven if the private key does not match the public key
 */
export function proveHandle(
  token: Token,
  handle: Handle,
  kind: KeyKind,
  of: { readonly keyId: string; readonly spki?: Uint8Array | undefined },
): Buffer {
  const { keyId, spki } = of;
  if (kind.class === 'secret-key') return proveKey(token, handle, keyId);
  if (!spki) throw new KeyspanError('HsmKeyUnproven');
  const { rsaPkcs, ecdsa } = HASHES.sha256;
  const type = kind.type === 'rsa' ? rsaPkcs : ecdsa;
  const input = signatureInput({ type }, PROOF_TEXT, { spki });
  const signature = sign(token, handle, input);
  if (!verify(token, spki, input, signature)) throw new KeyspanError('HsmKeyUnproven');
  const proof = createHash('sha256').update(`keyspan proof v1\0${keyId}\0`).update(spki).digest();
  return proof.subarray(0, PROOF_BYTES);
}

const AES_ECB = { mechanism: CKM.AES_ECB };
const BLOCK_BYTES = 16;
const CHECK_BYTES = 3;

/**
 * CKA_CHECK_VALUE of an AES or triple DES key: the first bytes of an encrypted block of zeros (PKCS
 * #11 2.40).
 */
export function checkValue(token: Token, key: Handle, ecb: Mechanism = AES_ECB): Buffer {
  const { cryptoki, sessions } = token;
  const block = Buffer.alloc(2 * BLOCK_BYTES);
  const encrypted = sessions.operate(
    'C_Encrypt',
    (session) => cryptoki.C_EncryptInit(session, ecb, key),
    (session) => cryptoki.C_Encrypt(session, Buffer.alloc(BLOCK_BYTES), block),
  );
  return Buffer.from(encrypted.subarray(0, CHECK_BYTES));
}
