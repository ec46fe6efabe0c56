import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { hashNamed } from '../../../core/cryptography/hashes.js';
import { SHARED_SECRET_BYTES } from '../../../core/cryptography/post-quantum.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { counterKdf, hkdf, type Prf } from '../../token/cryptography/kdf.js';
import { sign } from '../../token/cryptography/signature.js';
import {
  isCmac,
  signatureInput,
  signatureKind,
} from '../../token/cryptography/signature-mechanism.js';
import { deriveEcdh } from '../../token/keys/derivation.js';
import { importSecret } from '../../token/keys/key-import.js';
import { destroyObject } from '../../token/objects.js';
import type { Handle } from '../../token/token.js';
import type { Session } from '../../authority/authority.js';
import { checkOwner } from '../../authority/key-authority.js';
import { enforce } from '../../authority/refusal.js';
import { workingHandle } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { readContent, keyFromBytes, objectFromContent } from '../objects/object-content.js';
import { finishObject, planObject } from '../objects/object-creation.js';
import { decapsulateWith, encapsulateWith } from './encapsulation.js';
import { authorizeKey, mechanismInvalid, type AuthorizedKey } from './p11-operations.js';

type Fields = HsmFields<'p11-derive'>;

/** Finds the base key of a derivation. Only its owner may derive from it. */
export function baseKey(hsm: Hsm, session: Session, keyId: Fields['baseId']): AuthorizedKey {
  const base = authorizeKey(hsm, session, keyId, 'derive');
  enforce(checkOwner(session, base.held.record, 'derive from'));
  return base;
}

/** Derives a key from another one. */
export function deriveKey(hsm: Hsm, session: Session, fields: Fields): HsmResults['p11-derive'] {
  const { key, type } = fields;
  const derive = (fields.kem ? selectKem : selectDerivation)(hsm, session, fields);
  const common = fields;
  const of = type === 'data' ? 'data' : 'secret-key';
  const plan = planObject(hsm, session, key, { class: of, local: false, common });
  const { secret, ciphertext } = derive();
  try {
    const derived =
      type === 'data'
        ? objectFromContent(hsm, { kind: type, value: secret }, key.keyId)
        : keyFromBytes(hsm, type, secret, key.keyId);
    const created = finishObject(hsm, session, key, derived, { plan, common });
    return ciphertext ? { ...created, ciphertext } : created;
  } finally {
    wipe(secret);
  }
}

type Derivation = () => { readonly secret: Uint8Array; readonly ciphertext?: Uint8Array };

/** As with unwrapping, the users with whom a key is shared may do this too. */
function selectKem(hsm: Hsm, session: Session, fields: Fields): Derivation {
  const { baseId, kem, length = SHARED_SECRET_BYTES } = fields;
  const ciphertext = kem?.ciphertext;
  const key = authorizeKey(hsm, session, baseId, ciphertext ? 'decapsulate' : 'encapsulate');
  if (length > SHARED_SECRET_BYTES) {
    throw new KeyspanError('HsmAttributeRefused', 'The key is longer than the shared secret');
  }
  return () => {
    const shared = ciphertext
      ? { secret: decapsulateWith(hsm, key, ciphertext) }
      : encapsulateWith(key);
    wipe(shared.secret.subarray(length));
    return { ...shared, secret: shared.secret.subarray(0, length) };
  };
}

/** @throws KeyspanError HsmMechanismInvalid if the derivation function does not support the key */
function selectDerivation(hsm: Hsm, session: Session, fields: Fields): Derivation {
  const base = baseKey(hsm, session, fields.baseId);
  const { class: of, type, curve } = base.object;
  const isEcdh = !fields.counterKdf && !fields.hkdf;
  if (!isEcdh) {
    if (of !== 'secret-key') throw mechanismInvalid();
    return () => ({
      secret: (fields.hkdf ? byHkdf : byCounterKdf)(hsm, session, base, fields),
    });
  }
  const { kdf, sharedData, publicData, length } = fields;
  if (of !== 'private-key' || type !== 'ec' || !curve || curve === 'ed25519') {
    throw mechanismInvalid();
  }
  if (!publicData) throw new KeyspanError('HsmMechanismParamInvalid');
  const agreement = { curve, kdf, sharedData, publicData, length };
  return () => ({
    secret: deriveEcdh(hsm.token, workingHandle(hsm, base.held), agreement),
  });
}

function byHkdf(hsm: Hsm, session: Session, { held }: AuthorizedKey, fields: Fields): Buffer {
  const { hash: type, steps, salt, saltId, info } = fields.hkdf as NonNullable<Fields['hkdf']>;
  const hash = hashNamed(type);
  if (!hash) throw new KeyspanError('HsmMechanismParamInvalid');
  const saltKey = saltId && baseKey(hsm, session, saltId);
  const saltBytes = saltKey && readContent(hsm, saltKey.held);
  const bytes = readContent(hsm, held);
  try {
    return hkdf(bytes, { hash, steps, info, salt: saltBytes ?? salt }, fields.length);
  } finally {
    wipe(bytes, saltBytes);
  }
}

function byCounterKdf(
  hsm: Hsm,
  _session: Session,
  base: AuthorizedKey,
  { counterKdf: input, length }: Fields,
): Buffer {
  const { prf: type, ...data } = input as NonNullable<Fields['counterKdf']>;
  if (!length)
    throw new KeyspanError('HsmMechanismParamInvalid', 'the length of the derived key is required');
  const isAes = base.object.type === 'aes';
  if (signatureKind(type) !== 'mac' || (isCmac(type) && !isAes)) throw mechanismInvalid();
  const { token } = hsm;
  const run = (handle: Handle): Buffer => {
    const prf: Prf = (round) => sign(token, handle, signatureInput({ type }, round, {}));
    return counterKdf(prf, data, length);
  };
  if (base.object.type === 'generic-secret' || isCmac(type))
    return run(workingHandle(hsm, base.held));
  // the token computes HMACs only with generic secrets
  const bytes = readContent(hsm, base.held);
  let handle: Handle | undefined;
  try {
    handle = importSecret(token, bytes);
    return run(handle);
  } finally {
    wipe(bytes);
    if (handle) destroyObject(token, handle);
  }
}
