import { KeyspanError } from '../core/errors.js';

/**
 * Checks the setting `fips` against the default cluster, whose mode cannot change.
 * @param cluster undefined if the installation has none
 * @throws KeyspanError KeyspanConfig
 */
export function requireMode(
  wanted: boolean | undefined,
  cluster: { readonly fips?: boolean } | undefined,
): void {
  if (wanted === undefined || wanted === (cluster?.fips ?? false)) return;
  const message = cluster
    ? `The cluster of this home is ${wanted ? 'not ' : ''}in FIPS mode, and that cannot change. ` +
      `Use a new home, or leave out ${wanted ? '--fips' : 'the setting fips'}.`
    : '--fips applies to the default cluster, so it cannot be used with --no-cluster.';
  throw new KeyspanError('KeyspanConfig', message);
}
