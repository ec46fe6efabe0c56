import type { InstallationStatus } from '../../protocol/keyspan/operator.js';

/** @returns a warning if the cluster is in FIPS mode, but programs use tokens that have no mode */
export function warnOfFipsMode({
  cluster,
  tokens,
  settings = {},
}: InstallationStatus): string | undefined {
  // a drill watches SoftHSM2 by default, even if it is meant for AWS's client
  const usesSoftHsm = settings['softhsm'] === true && settings['cloudhsm'] !== true;
  if (!cluster?.fips || !(tokens || settings['module'] || usesSoftHsm)) return undefined;
  return (
    'Warning: FIPS mode does not restrict SoftHSM2, the library of --module or the tokens of ' +
    '--token. For these, keyspan check reports what CloudHSM would refuse.'
  );
}
