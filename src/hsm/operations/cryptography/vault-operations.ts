// Operations that only KMS uses, other than AES-256-GCM.
import { wipe } from '../../../core/bytes.js';
import { deadlineIn, type Deadline } from '../../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { newHsmKeyId } from '../../../core/ids.js';
import { completeEcPkcs8 } from '../../../core/cryptography/ec-pkcs8.js';
import { seedBytes, seedPkcs8 } from '../../../core/cryptography/post-quantum.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { RSA_BITS } from '../../../protocol/hsm/objects.js';
import { gcmDecrypt } from '../../token/cryptography/cipher.js';
import { deriveEcdh } from '../../token/keys/derivation.js';
import { generateEc } from '../../token/keys/key-generation.js';
import { ed25519FromSeed, ed25519Pkcs8 } from '../../token/keys/key-import.js';
import { spkiFromSecret } from '../../token/keys/post-quantum-secret.js';
import { exportKeyBytes, openWrappedBytes } from '../../token/keys/key-transport.js';
import { destroyObject } from '../../token/objects.js';
import type { Session } from '../../authority/authority.js';
import { checkFipsCurve } from '../../authority/key-authority.js';
import { enforce } from '../../authority/refusal.js';
import { workingHandle } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { aesKeyFor, seal } from './data-operations.js';
import { baseKey } from './derive-operations.js';
import { PUBLIC_EXPONENT, SEED_BYTES } from '../objects/object-creation.js';
import { cipherData } from './p11-operations.js';

const NOTHING = new Uint8Array(0);

/** Decrypts with one key and encrypts with another. The plaintext stays in this process. */
export function reencrypt(
  hsm: Hsm,
  session: Session,
  { from, to }: HsmFields<'reencrypt'>,
): HsmResults['reencrypt'] {
  const plaintext = open(hsm, session, from);
  try {
    if (!to.mechanism) {
      const key = aesKeyFor(hsm, session, to.keyId, 'encrypt');
      return seal(hsm, key, to.aad ?? NOTHING, plaintext);
    }
    return encryptTo(hsm, session, { ...to, mechanism: to.mechanism, data: plaintext });
  } finally {
    wipe(plaintext);
  }
}

/** @throws KeyspanError HsmUsageRefused when the data is too long for the key */
function encryptTo(
  hsm: Hsm,
  session: Session,
  to: Pick<HsmFields<'p11-cipher'>, 'keyId' | 'mechanism' | 'data'>,
): HsmResults['p11-cipher'] {
  const { keyId, mechanism, data } = to;
  const direction = 'encrypt';
  try {
    return cipherData(hsm, session, { keyId, mechanism, data, direction, half: 'public' });
  } catch (error) {
    // use a different code, because HsmDataInvalid would mean that the source ciphertext is invalid
    if (!isKeyspanError(error, 'HsmDataInvalid')) throw error;
    throw new KeyspanError('HsmUsageRefused', error.message);
  }
}

function open(
  hsm: Hsm,
  session: Session,
  { keyId, mechanism, data, iv, aad = NOTHING }: HsmFields<'reencrypt'>['from'],
): Uint8Array {
  if (mechanism) {
    return cipherData(hsm, session, { keyId, mechanism, data, direction: 'decrypt' }).data;
  }
  if (!iv) throw new KeyspanError('HsmBadFrame', 'AES-GCM needs an IV');
  const key = aesKeyFor(hsm, session, keyId, 'decrypt');
  return gcmDecrypt(hsm.token, key, iv, aad, data);
}

/** Computes an ECDH shared secret with another party. */
export function agree(
  hsm: Hsm,
  session: Session,
  { keyId, point }: HsmFields<'key-agree'>,
): HsmResults['key-agree'] {
  const { held, object } = baseKey(hsm, session, keyId);
  const { class: of, curve } = object;
  if (of !== 'private-key' || !curve || curve === 'ed25519') {
    throw new KeyspanError('HsmMechanismInvalid');
  }
  const key = workingHandle(hsm, held);
  return { secret: deriveEcdh(hsm.token, key, { curve, publicData: point }) };
}

/** Generates a key pair and returns its private key encrypted. The HSM does not keep the pair. */
export async function dataKeyPair(
  hsm: Hsm,
  session: Session,
  { keyId, aad, spec, withPlaintext }: HsmFields<'data-key-pair'>,
  timeoutMs: number,
): Promise<HsmResults['data-key-pair']> {
  enforce(checkFipsCurve(hsm.fips, session, spec.curve));
  // looked up again below, because the key may change while the pair is being generated
  aesKeyFor(hsm, session, keyId, 'encrypt');
  const { pkcs8, spki } = await newPair(hsm, spec, deadlineIn(timeoutMs));
  let isReturned = false;
  try {
    const key = aesKeyFor(hsm, session, keyId, 'encrypt');
    const sealed = { ...seal(hsm, key, aad, pkcs8), publicKey: spki };
    isReturned = withPlaintext;
    return withPlaintext ? { ...sealed, plaintext: pkcs8 } : sealed;
  } finally {
    if (!isReturned) wipe(pkcs8);
  }
}

/** The bytes of a new key pair. The caller wipes the private key. */
async function newPair(
  hsm: Hsm,
  { type, bits = RSA_BITS.min, curve, parameterSet: set }: HsmFields<'data-key-pair'>['spec'],
  deadline: Deadline,
): Promise<{ readonly pkcs8: Buffer; readonly spki: Uint8Array }> {
  const { token, masking } = hsm.masking;
  if (type === 'rsa') {
    const make = { bits, exponent: PUBLIC_EXPONENT, keyId: newHsmKeyId() };
    const { blob, spki } = await hsm.generateRsa(make, deadline);
    const kind = { class: 'private-key', type } as const;
    return { pkcs8: openWrappedBytes(token, masking.wrap, blob, kind), spki };
  }
  if (set || curve === 'ed25519') {
    const seed = token.random(set ? seedBytes(set) : SEED_BYTES);
    try {
      if (set) return { pkcs8: seedPkcs8(set, seed), spki: spkiFromSecret(set, seed) };
      return { pkcs8: ed25519Pkcs8(seed), spki: ed25519FromSeed(seed).spki };
    } finally {
      wipe(seed);
    }
  }
  if (!curve) throw new KeyspanError('HsmAttributeRefused', 'An EC key requires a curve');
  const { handle, spki } = generateEc(token, curve);
  try {
    const kind = { class: 'private-key', type: 'ec', curve } as const;
    const bare = exportKeyBytes(token, masking.wrap, handle, kind);
    const pkcs8 = completeEcPkcs8(bare, spki);
    wipe(bare);
    return { pkcs8, spki };
  } finally {
    destroyObject(token, handle);
  }
}
