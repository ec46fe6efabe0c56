import { createHmac } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { ED25519_OID, withEcParams } from '../../../core/cryptography/curves.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { isMultiPrime } from '../../token/keys/key-import.js';
import {
  alignWithZeros,
  unwrapPayload,
  wrapPayload,
  type WrapMechanism,
  type WrappingKey,
} from '../../token/keys/key-wrap.js';
import type { Session } from '../../authority/authority.js';
import {
  checkFips,
  checkFipsCurve,
  checkUse,
  checkWrap,
  getKeyObject,
} from '../../authority/key-authority.js';
import { enforce } from '../../authority/refusal.js';
import { heldKey, workingHandle, type HeldKey } from '../../state/held-keys.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import type { Hsm } from '../../state/hsm.js';
import { getKeyKind } from '../../state/proofs.js';
import { readContent, keyFromBytes } from '../objects/object-content.js';
import { finishObject, planObject, type CreationOptions } from '../objects/object-creation.js';

type RequestedMechanism = HsmFields<'key-wrap'>['mechanism'];

const OAEP_HASH = 'sha256';
const GCM_TAG_BITS = 128;

/** Adds CloudHSM's defaults. */
function withDefaults(requested: RequestedMechanism): WrapMechanism {
  const { name, tagBits = GCM_TAG_BITS, aad = new Uint8Array(0), iv } = requested;
  const { hash = OAEP_HASH, mgf = hash, label, aesBits } = requested;
  if (name === 'aes-gcm' || name === 'cloudhsm-aes-gcm') {
    return { name, tagLengthBits: tagBits, aad, ...(iv && { iv }) };
  }
  if (name === 'aes-cbc') return { name, iv };
  if (name === 'rsa-oaep') return { name, hash, mgf, label };
  if (name === 'rsa-aes') return { name, hash, mgf, label, aesBits };
  return { name };
}

/** Runs `work` with the wrapping key, and wipes its bytes afterwards. */
async function withWrappingKey<T>(
  hsm: Hsm,
  held: HeldKey,
  mechanism: WrapMechanism,
  work: (key: WrappingKey) => T,
): Promise<T> {
  const object = getKeyObject(held.record);
  const isRsa = mechanism.name.startsWith('rsa-');
  if (object?.type !== (isRsa ? 'rsa' : 'aes')) {
    const message = `the wrapping key does not support the mechanism ${mechanism.name}`;
    throw new KeyspanError('HsmUsageRefused', message);
  }
  if (isRsa) {
    const spki = object.public;
    if (!spki) throw new KeyspanError('HsmUsageRefused');
    const isPublic = object.class === 'public-key';
    return work({ spki, ...(!isPublic && { handle: workingHandle(hsm, held) }) });
  }
  const bytes = readContent(hsm, held);
  try {
    return await work({ handle: workingHandle(hsm, held), bytes });
  } finally {
    wipe(bytes);
  }
}

/**
 * The bytes to wrap, which the caller wipes. RFC 3394 takes only whole blocks, so it gets RSA and
 * EC keys padded with zeros, as in SoftHSM2.
 */
function readPayload(hsm: Hsm, held: HeldKey, { name }: WrapMechanism): Buffer {
  const bytes = readContent(hsm, held);
  if (name !== 'aes-no-pad' || getKeyKind(held.record)?.class !== 'private-key') return bytes;
  const aligned = alignWithZeros(bytes);
  wipe(bytes);
  return aligned;
}

/** Wraps a key with another key. */
export async function wrap(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-wrap'>,
): Promise<HsmResults['key-wrap']> {
  const payload = heldKey(hsm, session, fields.payloadId);
  const wrapping = heldKey(hsm, session, fields.wrappingId);
  enforce(checkWrap(session, payload.record, wrapping.record));
  enforce(checkFips(hsm.fips, fields.mechanism.name));
  const mechanism = withDefaults(fields.mechanism);
  const service = 'key-management';
  requireKeyApproval(hsm, session, payload.record, {
    service,
    approval: fields.payloadApproval,
  });
  requireKeyApproval(hsm, session, wrapping.record, {
    service,
    approval: fields.wrappingApproval,
  });
  const bytes = readPayload(hsm, payload, mechanism);
  try {
    return await withWrappingKey(hsm, wrapping, mechanism, (key) =>
      wrapPayload(hsm.token, key, mechanism, bytes),
    );
  } finally {
    wipe(bytes);
  }
}

/** Unwraps a key. */
export async function unwrap(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-unwrap'>,
): Promise<HsmResults['key-unwrap']> {
  const wrapping = heldKey(hsm, session, fields.wrappingId);
  const { record } = wrapping;
  enforce(checkUse(session, record, 'unwrap'));
  enforce(checkFips(hsm.fips, fields.mechanism.name));
  const common: CreationOptions = fields;
  const { kind, key } = fields;
  const isPrivate = kind.endsWith('-private');
  const plan = planObject(hsm, session, key, {
    class: isPrivate ? 'private-key' : 'secret-key',
    local: false,
    template: record.object?.unwrapTemplate,
    common,
  });
  const mechanism = withDefaults(fields.mechanism);
  const { approval } = fields;
  requireKeyApproval(hsm, session, record, { service: 'key-management', approval });
  const bytes = await withWrappingKey(hsm, wrapping, mechanism, (by) =>
    unwrapPayload(hsm.token, by, mechanism, fields.data),
  );
  try {
    const { length, lengthMax = length } = fields;
    if (bytes.length < (length ?? 0) || bytes.length > (lengthMax ?? Infinity)) {
      throw new KeyspanError(
        'HsmAttributeRefused',
        'the unwrapped key does not have the requested length',
      );
    }
    const unwrapped = keyFromBytes(hsm, kind, bytes, key.keyId);
    enforce(checkFipsCurve(hsm.fips, session, unwrapped.curve));
    // PKCS #8 names this curve by its OID, which is not the default form of CKA_EC_PARAMS
    const named = unwrapped.curve === 'ed25519' ? withEcParams(key, ED25519_OID) : key;
    const created = finishObject(hsm, session, named, unwrapped, { plan, common });
    if (kind === 'rsa-private' && isMultiPrime(bytes)) return { ...created, isMultiPrime: true };
    if (!fields.macOf || isPrivate) return created;
    return { ...created, mac: createHmac('sha256', bytes).update(fields.macOf).digest() };
  } finally {
    wipe(bytes);
  }
}
