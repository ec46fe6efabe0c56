import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { HSM1, HSM2 } from '../records/cluster-states.js';
import { refused } from './refusals.js';

export const UNSUPPORTED = 'Provided HsmType is not supported.';

/** Explains for the audit log why CreateCluster refused a type, which AWS's message does not. */
export const explainRefusedType = ({ detail }: KeyspanError, hsmType: string): string | undefined =>
  detail?.kind === 'unsupported-hsm-type' && hsmType === HSM1
    ? `AWS no longer creates ${HSM1} clusters. Use ${HSM2}, or set allowHsm1: true in keyspan.yaml.`
    : undefined;

/** @throws KeyspanError CloudHsmInvalidRequestException if these settings are not allowed */
export function checkHsmType(
  {
    hsmType,
    mode,
    networkType,
  }: { hsmType: string; mode?: string | undefined; networkType: string },
  allowsHsm1: boolean,
): void {
  const known = hsmType === HSM2 || (hsmType === HSM1 && allowsHsm1);
  if (!known) {
    throw new KeyspanError(
      'CloudHsmInvalidRequestException',
      UNSUPPORTED,
      withKind('unsupported-hsm-type'),
    );
  }
  if (hsmType === HSM2) return;
  if (mode === 'NON_FIPS') throw refused(`Mode NON_FIPS needs the HsmType ${HSM2}.`);
  if (networkType === 'DUALSTACK') throw refused(`DUALSTACK needs the HsmType ${HSM2}.`);
}
