import { tryOr } from '../../../core/fallback.js';
import type { RecordCache } from '../cache/record-cache.js';
import { parseCiphertext } from '../formats/ciphertext.js';
import type { KmsRequest } from '../requests/request.js';
import { findCiphertextKey, findKey } from './key-lookup.js';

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
