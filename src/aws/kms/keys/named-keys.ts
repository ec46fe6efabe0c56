import { tryOr } from '../../../core/fallback.js';
import type {
  KmsArguments,
  KmsKeyName,
  NameUnaliased,
} from '../../../core/faults/application-faults.js';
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

/** Names the keys of a request that has not been validated, as a drill knows them between runs. */
export function nameRequestKey(
  records: RecordCache,
  { params, region }: KmsArguments,
  nameUnaliased: NameUnaliased,
): KmsKeyName | undefined {
  const fields = (params ?? {}) as Readonly<Record<string, unknown>>;
  const read = (field: string): string | undefined =>
    typeof fields[field] === 'string' ? fields[field] : undefined;
  const source =
    read('KeyId') ??
    read('AliasName') ??
    read('SourceKeyId') ??
    readCiphertextKey(records, fields['CiphertextBlob']);
  const keys = [source, read('DestinationKeyId')]
    .filter((given) => given !== undefined)
    .map((given) => nameKey(records, { given, region }, nameUnaliased));
  if (keys.length === 0) return undefined;
  const identity = JSON.stringify([region, ...keys.map((key) => key.identity)]);
  const isNamed = keys.every(({ name }) => name !== undefined);
  return { identity, name: isNamed ? keys.map(({ name }) => name).join(' to ') : undefined };
}

function nameKey(
  records: RecordCache,
  { given, region }: { readonly given: string; readonly region: string },
  nameUnaliased: NameUnaliased,
): KmsKeyName {
  // an alias's ARN may be in another account
  if (isAlias(given)) return { identity: given, name: given.slice(given.indexOf('alias/')) };
  const id = given.replace(/^arn:.*?:key\//, '') as KmsKeyId;
  const key = records.key(records.findKeyAccount(id) ?? '', region, id);
  const name = key && records.findAliases(key)[0]?.name;
  return name === undefined ? (nameUnaliased(id) ?? { identity: id }) : { identity: name, name };
}

/** @param blob bytes in CBOR, and base64 in JSON */
export function readCiphertextKey(records: RecordCache, blob: unknown): string | undefined {
  const bytes = typeof blob === 'string' ? Buffer.from(blob, 'base64') : blob;
  return bytes instanceof Uint8Array ? parseCiphertext(bytes, records)?.keyId : undefined;
}
