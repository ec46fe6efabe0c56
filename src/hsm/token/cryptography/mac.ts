import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { AES_CMAC } from '../mechanism.js';
import type { Handle, Token } from '../token.js';
import { SIGNATURE_MAX_BYTES } from './signature.js';
import { attempt } from '../ckr.js';
import { tokenMechanism, type SignatureMechanism } from './signature-mechanism.js';
import type { MultiPartOperation } from './digest.js';

const CMAC_BYTES = 16;
/** a key's proof is the CMAC of this label and the key's id */
const PROOF_LABEL = 'keyspan proof v1';

/** Computes a 16-byte AES-CMAC (NIST SP 800-38B, RFC 4493). `data` must not be empty. */
export function cmac(token: Token, key: Handle, data: Uint8Array): Buffer {
  if (data.length === 0) throw new KeyspanError('HsmBadFrame', 'a MAC needs data');
  const { cryptoki, sessions } = token;
  const mac = Buffer.allocUnsafe(CMAC_BYTES);
  return sessions.operate(
    'C_Sign',
    (session) => cryptoki.C_SignInit(session, AES_CMAC, key),
    (session) => cryptoki.C_Sign(session, asBuffer(data), mac),
  );
}

/**
 * Proves that this HSM's copy of a key is correct. The proof is the same on every HSM and reveals
 * nothing about the key. 16 bytes.
 * @param keyId the HSM key's id
 */
export function proveKey(token: Token, key: Handle, keyId: string): Buffer {
  return cmac(token, key, Buffer.from(`${PROOF_LABEL}${keyId}`, 'utf8'));
}

/**
 * Starts a multi-part MAC. It occupies a token session until it finishes or fails.
 * @throws KeyspanError HsmBusy, HsmMechanismParamInvalid
 */
export function beginMac(
  token: Token,
  handle: Handle,
  mechanism: SignatureMechanism,
): MultiPartOperation {
  const mechanismForToken = tokenMechanism(mechanism);
  const { cryptoki, sessions } = token;
  let session: Handle | undefined = sessions.acquire();
  const run = <T>(call: string, work: (current: Handle) => T): T => {
    const current = session;
    if (!current) throw new KeyspanError('HsmDeviceError', 'the MAC operation is no longer active');
    try {
      return attempt(call, () => work(current));
    } catch (error) {
      session = undefined;
      sessions.retire(current);
      throw error;
    }
  };
  const final = (): Buffer => {
    const result = run('C_SignFinal', (current) =>
      cryptoki.C_SignFinal(current, Buffer.alloc(SIGNATURE_MAX_BYTES)),
    );
    if (session) sessions.release(session);
    session = undefined;
    return result.subarray(0, mechanism.macLength);
  };
  run('C_SignInit', (current) => cryptoki.C_SignInit(current, mechanismForToken, handle));
  return {
    update: (data) => {
      if (data.length > 0)
        run('C_SignUpdate', (current) => cryptoki.C_SignUpdate(current, asBuffer(data)));
    },
    final,
    close: () => {
      if (!session) return;
      sessions.retire(session);
      session = undefined;
    },
  };
}
