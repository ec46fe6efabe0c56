// Says where a key is, if a request has looked for it in the wrong region.
import type { KmsKeyId } from '../../../core/ids.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { KmsCaller, KmsRequest } from '../requests/request.js';

function nameRegions(regions: readonly string[]): string | undefined {
  if (regions.length === 0) return undefined;
  return `the ${regions.length > 1 ? 'regions' : 'region'} ${regions.join(', ')}`;
}

/**
 * Names the regions in which the caller's account has a key, unless the caller's is among them.
 * @param name the key's id, or an alias
 */
export function locateOwnKey(
  records: RecordCache,
  { principal: { account }, region: own }: KmsCaller,
  name: string,
): string | undefined {
  const isIn = (region: string): boolean =>
    name.startsWith('alias/')
      ? records.alias(account, region, name) !== undefined
      : records.key(account, region, name as KmsKeyId) !== undefined;
  const regions = records.listRegions(account).filter(isIn);
  return regions.includes(own) ? undefined : nameRegions(regions);
}

/** Explains the NotFoundException of a cryptographic operation that names a key by id or alias. */
export function diagnoseRegion(
  records: RecordCache,
  { rules, params, caller }: KmsRequest,
): string | undefined {
  const { KeyId: name } = params as { readonly KeyId?: string };
  if (rules.states !== 'use' || name === undefined) return undefined;
  if (!name.startsWith('alias/') && !records.isKeyId(name)) return undefined;
  const place = locateOwnKey(records, caller, name);
  return place && `the key is in ${place}`;
}

/** A sentence about a ciphertext's key that is not in the caller's region, in any account. */
export function describeAbsentKey(records: RecordCache, id: KmsKeyId): string {
  const account = records.findKeyAccount(id);
  if (account === undefined) {
    return 'No other region has it, so check whether the ciphertext is from another installation.';
  }
  const regions = records.listRegions(account).filter((region) => records.key(account, region, id));
  const place = nameRegions(regions);
  return place === undefined ? 'It has been deleted.' : `It is in ${place}.`;
}
