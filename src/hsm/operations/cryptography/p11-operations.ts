// PKCS #11 cryptography with users' keys.
import { equalConstantTime } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKM } from '../../../core/pkcs11.js';
import { hashOfMgf, hashNamed } from '../../../core/cryptography/hashes.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { aesDecrypt, aesEncrypt } from '../../token/cryptography/aes-cipher.js';
import { des3Decrypt, des3Encrypt } from '../../token/cryptography/des3-cipher.js';
import {
  rsaDecryptData,
  rsaEncryptData,
  type RsaPadding,
} from '../../token/cryptography/rsa-cipher.js';
import { beginDigest, computeDigest } from '../../token/cryptography/digest.js';
import { beginMac } from '../../token/cryptography/mac.js';
import { signatureKind } from '../../token/cryptography/signature-mechanism.js';
import type { Session } from '../../authority/authority.js';
import {
  checkFips,
  checkPublicHalf,
  checkUse,
  getKeyObject,
  type KeyUse,
} from '../../authority/key-authority.js';
import { enforce } from '../../authority/refusal.js';
import { heldKey, workingHandle, type HeldKey } from '../../state/held-keys.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import type { Hsm } from '../../state/hsm.js';
import { isMechanismFor } from './sign-mechanism.js';
import type { KeyObject } from '../../authority/records.js';

type Mechanism = HsmFields<'p11-cipher'>['mechanism'];

export interface AuthorizedKey {
  readonly held: HeldKey;
  readonly object: KeyObject;
}

/** Checks that the session may use a key in this way, including any required approvals. */
export function authorizeKey(
  hsm: Hsm,
  session: Session,
  keyId: HsmFields<'p11-cipher'>['keyId'],
  use: KeyUse,
): AuthorizedKey {
  const held = heldKey(hsm, session, keyId);
  const { record } = held;
  enforce(checkUse(session, record, use));
  const object = getKeyObject(record);
  if (!object) throw new KeyspanError('HsmKeyNotFound');
  if (object.class !== 'public-key') {
    requireKeyApproval(hsm, session, record, { service: 'key-usage', approval: undefined });
  }
  return { held, object };
}

export const mechanismInvalid = (): KeyspanError => new KeyspanError('HsmMechanismInvalid');

/**
 * The RSA padding of a mechanism.
 * @throws KeyspanError HsmMechanismInvalid
 */
function rsaPadding({ type, hash, mgf, label }: Mechanism): RsaPadding {
  if (type === CKM.RSA_PKCS) return { name: 'pkcs1' };
  if (type === CKM.RSA_X_509) return { name: 'none' };
  if (type !== CKM.RSA_PKCS_OAEP) throw mechanismInvalid();
  const names = { hash: hashNamed(hash), mgf: hashOfMgf(mgf) };
  if (!names.hash || !names.mgf) throw new KeyspanError('HsmMechanismParamInvalid');
  return { name: 'oaep', hash: names.hash, mgf: names.mgf, ...(label && { label }) };
}

/** A single-part encryption or decryption. */
export function cipherData(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'p11-cipher'>,
): HsmResults['p11-cipher'] {
  const { keyId, direction, half, mechanism, data } = fields;
  if (half) return { data: encryptWithHalf(hsm, session, fields) };
  const { held, object } = authorizeKey(hsm, session, keyId, direction);
  const { token } = hsm;
  if (object.type === 'aes') {
    const work = direction === 'encrypt' ? aesEncrypt : aesDecrypt;
    return { data: work(token, workingHandle(hsm, held), mechanism, data) };
  }
  if (object.type === 'des3') {
    enforce(checkFips(hsm.fips, object.type));
    const work = direction === 'encrypt' ? des3Encrypt : des3Decrypt;
    return { data: work(token, workingHandle(hsm, held), mechanism, data) };
  }
  const { public: spki } = object;
  if (object.type !== 'rsa' || !spki) throw mechanismInvalid();
  const padding = rsaPadding(mechanism);
  if (padding.name === 'pkcs1') enforce(checkFips(hsm.fips, 'rsa-pkcs'));
  if (object.class === 'public-key') return { data: rsaEncryptData(spki, padding, data) };
  const handle = workingHandle(hsm, held);
  return { data: rsaDecryptData(token, { handle, spki }, padding, data) };
}

/** Encrypts with the public half of a private RSA key. */
function encryptWithHalf(
  hsm: Hsm,
  session: Session,
  { keyId, direction, mechanism, data }: HsmFields<'p11-cipher'>,
): Buffer {
  const { record } = heldKey(hsm, session, keyId);
  enforce(checkPublicHalf(session, record, 'encrypt'));
  const { type, public: spki } = record.object ?? {};
  if (direction !== 'encrypt' || type !== 'rsa' || !spki) throw mechanismInvalid();
  return rsaEncryptData(spki, rsaPadding(mechanism), data);
}

/** @throws KeyspanError HsmMechanismInvalid when the key does not support the mechanism */
export function requireMechanism({ type }: Mechanism, object: KeyObject): void {
  if (!isMechanismFor(type, object)) throw mechanismInvalid();
}

/** A single-part digest. */
export function digestData(
  _hsm: Hsm,
  _session: Session,
  { type, data }: HsmFields<'digest'>,
): HsmResults['digest'] {
  return { digest: computeDigest(type, data) };
}

/** Starts a multi-part digest or MAC. */
export function openStream(
  hsm: Hsm,
  session: Session,
  { purpose, mechanism, keyId }: HsmFields<'stream-open'>,
): HsmResults['stream-open'] {
  const about = { session: session.id, purpose };
  if (purpose === 'digest') {
    const begin = (): ReturnType<typeof beginDigest> => beginDigest(mechanism.type);
    return { stream: hsm.streams.open(about, begin) };
  }
  if (keyId === undefined) throw new KeyspanError('HsmBadFrame', 'a MAC needs a key');
  const { held, object } = authorizeKey(hsm, session, keyId, purpose);
  requireMechanism(mechanism, object);
  if (signatureKind(mechanism.type) !== 'mac') throw mechanismInvalid();
  const handle = workingHandle(hsm, held);
  const begin = (): ReturnType<typeof beginMac> => beginMac(hsm.token, handle, mechanism);
  return { stream: hsm.streams.open({ ...about, keyId }, begin) };
}

export function updateStream(
  hsm: Hsm,
  session: Session,
  { stream, data }: HsmFields<'stream-update'>,
): HsmResults['stream-update'] {
  const { work } = hsm.streams.get(session.id, stream);
  try {
    work.update(data);
  } catch (error) {
    // the stream is unusable
    hsm.streams.take(session.id, stream);
    throw error;
  }
  return {};
}

export function finalStream(
  hsm: Hsm,
  session: Session,
  { stream, signature }: HsmFields<'stream-final'>,
): HsmResults['stream-final'] {
  const { work, purpose, keyId } = hsm.streams.take(session.id, stream);
  // the user may have lost access to the key since the stream began
  try {
    if (keyId !== undefined && purpose !== 'digest') authorizeKey(hsm, session, keyId, purpose);
  } catch (error) {
    work.close();
    throw error;
  }
  const value = work.final();
  if (purpose !== 'verify') return { value };
  return { valid: equalConstantTime(value, signature ?? new Uint8Array(0)) };
}

export function closeStream(
  hsm: Hsm,
  session: Session,
  { stream }: HsmFields<'stream-close'>,
): HsmResults['stream-close'] {
  hsm.streams.take(session.id, stream).work.close();
  return {};
}
