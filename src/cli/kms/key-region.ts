// Which region a command calls. Only an ARN, a ciphertext or `--region` selects one, so a bare name
// never finds a key in a region that the user did not mean.
import { isRegion, parseArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { findClientFolderPath } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { findHome } from '../../home/find-home.js';
import type { CallerOptions } from '../../installation/caller.js';
import { callOperator } from '../../installation/operator-client.js';

export interface RegionOptions extends CallerOptions {
  readonly region?: string | undefined;
  /** an id, an ARN or an alias */
  readonly key?: string | undefined;
}

/** `parseArn` would refuse the accounts of local-kms, which need not have twelve digits. */
function parseRegion(key = ''): string | undefined {
  const [, region = ''] = /^arn:[a-z-]+:kms:([^:]+):/.exec(key) ?? [];
  return isRegion(region) ? region : undefined;
}

/** Says how `--region` contradicts the key's ARN, if it does. */
export function describeConflict({ key, region }: RegionOptions): string | undefined {
  const own = parseRegion(key);
  if (own === undefined || region === undefined || own === region) return undefined;
  return line`${key ?? ''} is in ${own}, but --region names ${region}.`;
}

/**
 * @returns undefined for the default region
 * @throws KeyspanError KeyspanUsage if `--region` contradicts the key's ARN
 */
export function chooseRegion(options: RegionOptions): string | undefined {
  const conflict = describeConflict(options);
  if (conflict) throw new KeyspanError('KeyspanUsage', conflict);
  return options.region ?? parseRegion(options.key);
}

/**
 * A multi-Region key has the same id in each region, so a guess could change the wrong replica.
 * @throws KeyspanError KeyspanUsage if `--region` or `--account` contradicts the key's ARN
 */
export function requireSamePlace(
  key: string,
  { region, account }: { readonly region?: string; readonly account?: string },
): void {
  chooseRegion({ key, region });
  const owner = parseArn(key)?.account;
  if (!owner || account === undefined || owner === account) return;
  const message = line`${key} belongs to ${owner}, but --account names ${account}.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/**
 * A ciphertext has only its key's id, so the daemon is asked where that key is. A client on another
 * machine cannot ask.
 * @param ciphertext in base64
 * @returns undefined if the region of `chooseRegion` applies
 * @throws KeyspanError KeyspanUsage if `--region` names a region that does not have the key
 */
export async function findCiphertextRegion(
  options: RegionOptions,
  ciphertext: string,
): Promise<string | undefined> {
  const { home, cluster, key } = options;
  const named = chooseRegion(options);
  // an alias of the same name in the ciphertext's region is not the key that the user insists on
  if (named === undefined && key?.startsWith('alias/')) return undefined;
  if (findClientFolderPath(home) !== undefined) return undefined;
  const request = { ciphertext, cluster };
  // KMS itself reports whatever is wrong
  const found = await callOperator(findHome(home), 'CiphertextLocate', request).catch(() => {});
  if (!found?.regions.length || found.regions.includes(named ?? found.defaultRegion)) {
    return undefined;
  }
  if (named === undefined) return found.regions[0];
  // an ARN of another key is for KMS to refuse
  if (options.region === undefined) return undefined;
  const places = found.regions.join(' and ');
  const message = line`The ciphertext's key is in ${places}, but --region names ${named}.`;
  throw new KeyspanError('KeyspanUsage', message);
}
