import { CKR } from '../../../core/pkcs11.js';
import type { Client } from '../../../protocol/rules/rule.js';
import { describeBreach, RuleSet, type Breach } from '../../../protocol/rules/cloudhsm-rules.js';
import type { CloudHsmSettings } from '../../../protocol/keyspan/cloudhsm-client.js';
import type { Profile } from '../../../protocol/p11/mechanism-table.js';
import { RuleFailure } from '../../failure.js';

export const findClient = (settings: CloudHsmSettings | undefined): Client => {
  const component = settings?.component ?? 'pkcs11';
  return component === 'pkcs11' || component === 'jce' ? component : 'openssl';
};

/** Outside the client layout there is no configure tool to switch these on. */
const WITHOUT_CONFIGURATION = { certificateStorage: true, ecdhWithoutKdf: true };

/** The rules that a connection must follow on a cluster. */
export const selectRules = (
  { profile, cloudHsm }: { profile: Profile; cloudHsm: CloudHsmSettings | undefined },
  mode: 'FIPS' | 'NON_FIPS',
): RuleSet =>
  new RuleSet({
    client: profile === 'cloudhsm' ? findClient(cloudHsm) : undefined,
    isFips: mode === 'FIPS',
    options: cloudHsm ?? WITHOUT_CONFIGURATION,
  });

/**
 * Refuses a call by the first of its breaches that CloudHSM refuses.
 * @throws P11Failure
 */
export function enforce(breaches: readonly Breach[]): void {
  for (const { outcome, rv = 'FUNCTION_FAILED', subject, reason } of breaches.map(describeBreach)) {
    if (outcome === undefined) throw new RuleFailure(CKR[rv], `${subject}: ${reason}`);
  }
}
