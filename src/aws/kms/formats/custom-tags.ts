import { createHash } from 'node:crypto';
import { parseBase64 } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { isKmsKeyId, isMultiRegionKeyId, isStoredKeyId, type KmsKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { readPairMaterial } from '../../../core/text/input-material.js';
import { explainInput } from '../../../core/text/input-text.js';
import { isPairSpec, type HmacSpec, type VaultKeySpec } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';

/** LocalStack's tags, with which CreateKey fixes the id and the material of a key. */
export const ID_TAG = '_custom_id_';
export const MATERIAL_TAG = '_custom_key_material_';

const refuse = (tag: string, reason: string): KeyspanError =>
  new KeyspanError('TagException', `The tag ${tag} ${reason}.`);

type GivenTag = { readonly TagKey?: unknown; readonly TagValue?: unknown } | null | undefined;

const isMaterialTag = (tag: GivenTag): boolean => tag?.TagKey === MATERIAL_TAG;

/**
 * Takes the material out of a request before it is validated, because validation errors quote
 * values, and the audit log shows tags.
 * @param params as received
 * @returns undefined if the request has no material
 * @throws TagException
 */
export function takeMaterialTag(
  action: string,
  params: unknown,
): { readonly params: object; readonly material: string } | undefined {
  const tags = (params as { readonly Tags?: readonly GivenTag[] } | null | undefined)?.Tags;
  if (!Array.isArray(tags) || !tags.some(isMaterialTag)) return undefined;
  if (action !== 'CreateKey') throw refuse(MATERIAL_TAG, 'is only valid for CreateKey');
  const [tag, second] = (tags as readonly GivenTag[]).filter(isMaterialTag);
  if (second) throw new KeyspanError('TagException', 'Duplicate tag keys');
  if (typeof tag?.TagValue !== 'string') throw refuse(MATERIAL_TAG, 'must have a string value');
  const Tags = (tags as readonly GivenTag[]).filter((one) => one !== tag);
  return { params: { ...(params as object), Tags }, material: tag.TagValue };
}

/**
 * The id that a request asks for, if any.
 * @throws TagException
 */
export function readCustomId(
  { Tags, MultiRegion = false }: KmsParams<'CreateKey'>,
  { isStandIn }: { readonly isStandIn?: boolean | undefined },
): KmsKeyId | undefined {
  const id = Tags?.find(({ TagKey }) => TagKey === ID_TAG)?.TagValue.trim();
  if (id === undefined) return undefined;
  const isId = isStandIn ? isStoredKeyId : isKmsKeyId;
  if (isId(id) && isMultiRegionKeyId(id) === MultiRegion) return id;
  const single = isStandIn
    ? 'have at most 64 letters, digits, dots, dashes and underscores'
    : 'be a UUID in lower case';
  throw refuse(
    ID_TAG,
    MultiRegion
      ? 'of a multi-Region key must be mrk- and 32 hex digits in lower case'
      : `of a single-Region key must ${single}`,
  );
}

/**
 * Converts the tag's value to the format that vaults import. Errors never quote it.
 * @throws TagException
 */
export function readCustomMaterial(
  value: string,
  { spec, origin }: { readonly spec: VaultKeySpec; readonly origin: string },
): Uint8Array {
  if (origin !== 'AWS_KMS' && origin !== 'EXTERNAL')
    throw refuse(MATERIAL_TAG, `is not valid with Origin ${origin}`);
  // `base64` breaks long lines
  const bytes = parseBase64(value.replaceAll(/\s/g, ''));
  if (!bytes?.length) throw refuse(MATERIAL_TAG, 'must be base64, and not empty');
  if (spec === 'AES_256') return toAesKey(bytes);
  if (!isPairSpec(spec)) return toHmacKey(bytes, spec);
  return explainInput(
    () => readPairMaterial(bytes, spec),
    (reason) => refuse(MATERIAL_TAG, `must be a private key of spec ${spec}: ${reason}`),
  );
}

/** LocalStack also takes the shorter AES keys. Those are stretched, as KMS has only AES-256. */
function toAesKey(bytes: Uint8Array): Uint8Array {
  if (bytes.length === 32) return bytes;
  if (bytes.length === 16 || bytes.length === 24)
    return createHash('sha256').update(bytes).digest();
  throw refuse(MATERIAL_TAG, `must have 16, 24 or 32 bytes, but has ${bytes.length}`);
}

/**
 * LocalStack takes any length. HMAC itself pads short keys with zeros and hashes long ones
 * (RFC 2104), so doing that in advance gives the same MACs with a length that KMS allows.
 */
function toHmacKey(bytes: Uint8Array, spec: HmacSpec): Uint8Array {
  const bits = Number(spec.slice('HMAC_'.length));
  if (bytes.length > LIMITS.kms_hmac_material_max_bytes) {
    return createHash(`sha${bits}`).update(bytes).digest();
  }
  return Buffer.concat([bytes], Math.max(bytes.length, bits / 8));
}
