import { createHmac } from 'node:crypto';
import { equalConstantTime, wipe } from '../../../core/bytes.js';
import { HASHES, HASH_NAMES } from '../../../core/cryptography/hashes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKM } from '../../../core/pkcs11.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import type { SignatureInput } from '../../token/cryptography/signature-mechanism.js';
import { sign, verify } from '../../token/cryptography/signature.js';
import type { Session } from '../../authority/authority.js';
import {
  checkHashStrength,
  checkPublicHalf,
  checkUse,
  getKeyObject,
} from '../../authority/key-authority.js';
import type { KeyObject } from '../../authority/records.js';
import { enforce } from '../../authority/refusal.js';
import { heldKey, workingHandle, type HeldKey } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { readContent } from '../objects/object-content.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import { requireMechanism } from './p11-operations.js';
import { signWithSeed, verifySeedSignature, type SeedSignatureInput } from './seed-signature.js';
import { checkKey, inputFor, isTokenMechanism, namedInput } from './sign-mechanism.js';

/** How to sign. The token lacks ML-DSA, Ed25519ctx, Ed25519ph and HMACs of AES keys. */
type Work =
  | { readonly token: SignatureInput }
  | { readonly seed: SeedSignatureInput }
  | { readonly hmac: string; readonly data: Uint8Array };

/** @throws KeyspanError if the key, the mechanism and the data do not fit together */
function prepare(key: KeyObject | undefined, fields: HsmFields<'sign' | 'verify'>): Work {
  const { data } = fields;
  if ('digested' in fields) {
    const { mechanism, digested } = fields;
    checkKey(mechanism, key);
    if (isTokenMechanism(mechanism)) return { token: namedInput(key, mechanism, fields) };
    return { seed: { data, digested, variant: { signs: digested ? 'digest' : 'hash' } } };
  }
  if (!key) throw new KeyspanError('HsmKeyNotFound');
  const { mechanism } = fields;
  const { type, signs, context, deterministic, withAesKey } = mechanism;
  const isAesHmac = withAesKey === true && key.type === 'aes' && !('signature' in fields);
  const hmac = isAesHmac && HASH_NAMES.find((one) => HASHES[one].hmac === type);
  if (hmac) return { hmac, data };
  requireMechanism(mechanism, key);
  if (type === CKM.ML_DSA) return { seed: { data, digested: true, deterministic } };
  if (type !== CKM.EDDSA || !signs) return { token: inputFor(key, mechanism, data) };
  return { seed: { data, digested: false, variant: { signs, context } } };
}

function compute(hsm: Hsm, held: HeldKey, work: Work): Uint8Array {
  if ('token' in work) return sign(hsm.token, workingHandle(hsm, held), work.token);
  if ('seed' in work) return signWithSeed(hsm, held, work.seed);
  const bytes = readContent(hsm, held);
  try {
    return createHmac(work.hmac, bytes).update(work.data).digest();
  } finally {
    wipe(bytes);
  }
}

/** A single-part signature or MAC. */
export function signData(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'sign'>,
): HsmResults['sign'] {
  const held = heldKey(hsm, session, fields.keyId);
  const { record } = held;
  enforce(checkUse(session, record, 'sign'));
  const key = getKeyObject(record);
  const named = 'digested' in fields ? fields : undefined;
  if (hsm.fips && named?.mechanism.name === 'ecdsa' && !named.allowWeakHash) {
    checkKey(named.mechanism, key);
    if (named.mechanism.hash) enforce(checkHashStrength(named.mechanism.hash, key.curve));
  }
  const work = prepare(key, fields);
  requireKeyApproval(hsm, session, record, { service: 'key-usage', approval: named?.approval });
  return { signature: compute(hsm, held, work) };
}

/** Verifies a signature with a public key, or a MAC by computing it again. */
export function verifyData(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'verify'>,
): HsmResults['verify'] {
  const named = 'digested' in fields ? fields : undefined;
  // only PKCS #11 uses public keys without a crypto-user's login
  if (named && session.role !== 'crypto-user') throw new KeyspanError('HsmRoleRefused');
  const held = heldKey(hsm, session, fields.keyId);
  const { record } = held;
  enforce((named?.half ? checkPublicHalf : checkUse)(session, record, 'verify'));
  const key = getKeyObject(record);
  const [work, { signature }] = [prepare(key, fields), fields];
  if (key?.class === 'secret-key') {
    requireKeyApproval(hsm, session, record, { service: 'key-usage', approval: undefined });
    return { valid: equalConstantTime(compute(hsm, held, work), signature) };
  }
  if (!key?.public || 'hmac' in work) {
    throw new KeyspanError('HsmUsageRefused', 'the key has no public key');
  }
  if ('token' in work) return { valid: verify(hsm.token, key.public, work.token, signature) };
  return { valid: verifySeedSignature(key, key.public, { ...work.seed, signature }) };
}
