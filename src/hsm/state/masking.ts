import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId } from '../../core/ids.js';
import { gcmDecrypt, gcmEncrypt } from '../token/cryptography/cipher.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { cmac } from '../token/cryptography/mac.js';
import type { MaskingKeys } from '../token/keys/masking-keys.js';
import { destroyObject } from '../token/objects.js';
import type { Token } from '../token/token.js';
import { generateSessionKey, canUnwrap, wrapKey } from '../token/keys/wrapping.js';
import {
  decodeKeyRecord,
  decodeMaskedBody,
  decodeMaskedRecordBody,
  encodeKeyRecord,
  encodeMaskedBody,
  encodeMaskedRecordBody,
  joinMasked,
  splitMasked,
  type KeyRecord,
  type MaskedObject,
} from '../authority/records.js';

const IV_BYTES = 12;

export interface MaskingContext {
  readonly token: Token;
  readonly masking: MaskingKeys;
  readonly cluster: ClusterId;
}

/** Authenticates a key's record and its wrapped bytes with one CMAC. */
export function mask(context: MaskingContext, record: KeyRecord, blob: Uint8Array): Buffer {
  const body = encodeMaskedBody({
    maskingKeyId: context.masking.id,
    cluster: context.cluster,
    keyId: record.id,
    revision: record.revision,
    record: encodeKeyRecord(record),
    blob,
  });
  return joinMasked(body, cmac(context.token, context.masking.auth, body));
}

/**
 * Verifies a masked object's CMAC, then decodes it and checks that its parts match.
 * @throws KeyspanError HsmBadRecord
 */
export function unmask(
  context: MaskingContext,
  masked: Uint8Array,
): { object: MaskedObject; record: KeyRecord } {
  const object = decodeMaskedBody(authenticBody(context, masked));
  const record = decodeKeyRecord(object.record);
  const agrees = record.id === object.keyId && record.revision === object.revision;
  if (!agrees || !isFromFamily(context, object)) {
    throw new KeyspanError(
      'HsmBadRecord',
      'the masked object belongs to a different cluster or key',
    );
  }
  return { object, record };
}

function authenticBody(context: MaskingContext, masked: Uint8Array): Uint8Array {
  const { body, mac } = splitMasked(masked);
  if (equalConstantTime(cmac(context.token, context.masking.auth, body), mac)) return body;
  throw new KeyspanError('HsmBadRecord', 'the masked object is not authentic');
}

const isFromFamily = (
  { masking, cluster }: MaskingContext,
  of: Pick<MaskedObject, 'maskingKeyId' | 'cluster'>,
): boolean => of.maskingKeyId === masking.id && of.cluster === cluster;

/** Authenticates a key's record, without the key. */
export function maskRecord(context: MaskingContext, record: KeyRecord): Buffer {
  const body = encodeMaskedRecordBody({
    maskingKeyId: context.masking.id,
    cluster: context.cluster,
    record: encodeKeyRecord(record),
  });
  return joinMasked(body, cmac(context.token, context.masking.auth, body));
}

/**
 * Verifies and decodes a record from `maskRecord`.
 * @throws KeyspanError HsmBadRecord
 */
export function unmaskRecord(context: MaskingContext, masked: Uint8Array): KeyRecord {
  const carried = decodeMaskedRecordBody(authenticBody(context, masked));
  if (isFromFamily(context, carried)) return decodeKeyRecord(carried.record);
  throw new KeyspanError('HsmBadRecord', 'the masked record belongs to a different cluster');
}

/**
 * Seals a secret that the token cannot wrap, with `name` as AAD. Returns IV, ciphertext and tag.
 */
export function sealSecret(context: MaskingContext, secret: Uint8Array, name: string): Buffer {
  const iv = context.token.iv();
  const aad = Buffer.from(name, 'utf8');
  return Buffer.concat([iv, gcmEncrypt(context.token, context.masking.seal, iv, aad, secret)]);
}

/** @throws KeyspanError HsmDataInvalid */
export function openSecret(context: MaskingContext, sealed: Uint8Array, name: string): Buffer {
  const iv = sealed.subarray(0, IV_BYTES);
  const aad = Buffer.from(name, 'utf8');
  return gcmDecrypt(context.token, context.masking.seal, iv, aad, sealed.subarray(IV_BYTES));
}

const WITNESS = Buffer.from('keyspan masking v1');

/** Creates a value that only these masking keys can produce, so that they can be verified later. */
export function witnessMasking(context: MaskingContext): Buffer {
  const { token, masking } = context;
  const key = generateSessionKey(token);
  try {
    const wrapped = wrapKey(token, masking.wrap, key);
    const sealed = sealSecret(context, WITNESS, masking.id);
    return encodeCbor([wrapped, sealed, cmac(token, masking.auth, WITNESS)]);
  } finally {
    destroyObject(token, key);
  }
}

/**
 * Verifies the masking keys. A damaged file may still load as a key, and an HSM with such a key
 * must not go into service.
 * @param witness the result of `witnessMasking`
 * @throws KeyspanError HsmDeviceError
 */
export function verifyMasking(context: MaskingContext, witness: Uint8Array): void {
  const { token, masking } = context;
  const parts = decodeCbor(witness, 'HsmBadRecord') as [Uint8Array, Uint8Array, Uint8Array];
  const [wrapped, sealed, mac] = parts;
  const isValid =
    equalConstantTime(cmac(token, masking.auth, WITNESS), mac) &&
    canUnwrap(token, masking.wrap, wrapped) &&
    canOpen(context, sealed);
  if (!isValid)
    throw new KeyspanError('HsmDeviceError', 'the masking keys on this token are damaged');
}

function canOpen(context: MaskingContext, sealed: Uint8Array): boolean {
  return tryOr(() => WITNESS.equals(openSecret(context, sealed, context.masking.id)), false);
}
