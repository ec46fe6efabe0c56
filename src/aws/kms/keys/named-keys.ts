import { tryOr } from '../../../core/fallback.js';
import type { KmsArguments, KmsKeyNames } from '../../../core/faults/application-faults.js';
import type { KmsKeyId } from '../../../core/ids.js';
import type { RecordCache } from '../cache/record-cache.js';
import { parseCiphertext } from '../formats/ciphertext.js';
import type { KmsRequest } from '../requests/request.js';
import { findCiphertextKey, findKey, isAlias } from './key-lookup.js';

/**
 * The ARNs of the existing keys that a request names, for the audit record of a request that never
 * runs. It does not authorize the request.
 */
export function findNamedKeys(records: RecordCache, request: KmsRequest): string[] {
  const params: Readonly<Record<string, unknown>> = request.params;
  const find = (field: string): string | undefined => {
    const given = params[field];
    if (typeof given !== 'string') return undefined;
    return tryOr(() => findKey(records, request, given).key.arn, undefined);
  };
  const blob = params['CiphertextBlob'];
  const ciphertext = blob instanceof Uint8Array ? parseCiphertext(blob, records) : undefined;
  const ofCiphertext = ciphertext && findCiphertextKey(records, request, ciphertext)?.arn;
  const source = find('KeyId') ?? find('SourceKeyId') ?? find('AliasName') ?? ofCiphertext;
  const target = find('DestinationKeyId') ?? find('TargetKeyId');
  return [source, target].filter((arn) => arn !== undefined);
}

/** The first of these that a request has tells its key from the others of that action. */
const KEY_FIELDS = ['KeyId', 'AliasName', 'DestinationKeyId'];

/** Names the key of a request that has not been validated, as a drill knows it between runs. */
export function nameRequestKey(
  records: RecordCache,
  { params, region }: KmsArguments,
): ReturnType<KmsKeyNames['nameKey']> {
  const fields = (params ?? {}) as Readonly<Record<string, unknown>>;
  const named = KEY_FIELDS.map((field) => fields[field]).find((value) => typeof value === 'string');
  const given = named ?? readCiphertextKey(records, fields['CiphertextBlob']);
  if (given === undefined) return undefined;
  if (isAlias(given)) return { id: given, alias: given.slice(given.indexOf('alias/')) };
  const id = given.replace(/^arn:.*?:key\//, '') as KmsKeyId;
  const key = records.key(records.findKeyAccount(id) ?? '', region, id);
  const alias = key && records.findAliases(key)[0]?.name;
  return { id, ...(alias !== undefined && { alias }) };
}

/** @param blob bytes in CBOR, and base64 in JSON */
function readCiphertextKey(records: RecordCache, blob: unknown): string | undefined {
  const bytes = typeof blob === 'string' ? Buffer.from(blob, 'base64') : blob;
  return bytes instanceof Uint8Array ? parseCiphertext(bytes, records)?.keyId : undefined;
}
