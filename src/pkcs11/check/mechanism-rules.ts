import { CKM } from '../../core/pkcs11.js';
import type { Breach, Detectors, RuleSet } from '../../protocol/rules/cloudhsm-rules.js';
import { isBlank } from '../../protocol/p11/hsm-mechanism.js';
import type { MechanismInfo, Profile } from '../../protocol/p11/mechanism-table.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import type { MechanismUse } from '../../protocol/p11/mechanism-uses.js';
import { nameMechanism } from '../../protocol/p11/names.js';
import { P11Failure } from '../failure.js';
import type { IvLosingClient } from '../lost-iv.js';
import { FIPS_USE_DETECTORS } from '../server/cloudhsm/fips-rules.js';
import { MECHANISM_DETECTORS } from '../server/cloudhsm/mechanism-rules.js';
import { requireMechanismFlag } from '../server/operations/key-use.js';
import {
  CKD_NULL,
  frameMechanism,
  getMechanismInfo,
  listCounterWidths,
} from '../server/operations/parameters.js';
import { IV_BYTES } from '../server/token-view.js';
import { adviseOnLostIv, adviseOnMechanism, adviseOnParameter, adviseOnUse } from './advice.js';
import { attempt, explainFailure } from './attempt.js';

interface MechanismCall extends P11Mechanism {
  readonly use: MechanismUse;
  readonly rules: RuleSet;
  /** the profile of the token that answered */
  readonly profile: Profile;
  readonly ivLosingClient?: IvLosingClient | undefined;
  /** whether a watched library has written the parameter's IV, in place of 12 zero bytes */
  readonly hasGeneratedIv?: boolean;
}

/** The type of HSM whose rules the check applies. */
const HSM_TYPE = 'hsm2m.medium';

/**
 * Applies the `cloudhsm` profile's rules to a mechanism, without side effects.
 * @returns the breaches, and `info` if CloudHSM supports the mechanism for this use
 */
export function checkMechanism(call: MechanismCall): {
  readonly info?: MechanismInfo;
  readonly breaches: readonly Breach[];
} {
  const { type, use, rules } = call;
  const name = nameMechanism(type);
  const info = attempt(() => getMechanismInfo(call, 'cloudhsm'));
  if (info instanceof P11Failure) {
    return { breaches: [{ rule: 'mechanism', subject: name, ...adviseOnMechanism(name) }] };
  }
  // the one client that has a rule about unwrapping with AES-CBC is the one that can do it
  const unwrapsWithCbc =
    type === CKM.AES_CBC && use === 'UNWRAP' && rules.has('cbc-unwrap-zero-iv');
  const failure = !unwrapsWithCbc && attempt(() => requireMechanismFlag(info, use));
  if (failure instanceof P11Failure) {
    const subject = `${name} to ${use.toLowerCase()}`;
    const reason = `on CloudHSM, ${explainFailure(failure)}`;
    return { breaches: [{ rule: 'mechanism-use', subject, reason, ...adviseOnUse(info, use) }] };
  }
  const breaches = [
    ...rules.find(PARAMETER_DETECTORS, { ...call, info }).slice(0, 1),
    ...rules.find(MECHANISM_DETECTORS, { ...call, hsmType: HSM_TYPE }),
    ...rules.find(FIPS_USE_DETECTORS, { info, use }),
  ];
  return { info, breaches };
}

const findOwnIv = ({ type, parameter, use }: MechanismCall): Uint8Array | undefined =>
  type === CKM.AES_GCM && parameter?.kind === 'gcm' && (use === 'ENCRYPT' || use === 'WRAP')
    ? parameter.iv
    : undefined;

const nameZeroIv = ({ length }: Uint8Array): string => `an all-zero AES-GCM IV of ${length} bytes`;

/** The rules that the server applies as it converts a parameter. */
const PARAMETER_DETECTORS: Detectors<MechanismCall & { readonly info: MechanismInfo }> = {
  parameter: (call) => {
    const result = call.use !== 'DERIVE' && attempt(() => frameMechanism(call, call.info));
    if (!(result instanceof P11Failure)) return false;
    const subject = `the parameter of ${nameMechanism(call.type)}`;
    return { subject, reason: explainFailure(result), ...adviseOnParameter(call.info) };
  },
  'kdf-counter': ({ type, parameter, rules }) => {
    const widths: readonly number[] = listCounterWidths(rules);
    const inputs = parameter?.kind === 'kdf' ? parameter.inputs : [];
    const isBroken = inputs.some((one) => one.type === 'counter' && !widths.includes(one.bits));
    return isBroken && { subject: `the parameter of ${nameMechanism(type)}` };
  },
  'gcm-iv': (call) => {
    const iv = findOwnIv(call);
    if (!iv || call.hasGeneratedIv) return false;
    if (!isBlank(iv)) return { subject: 'an AES-GCM IV chosen by the application' };
    return iv.length !== IV_BYTES && { subject: nameZeroIv(iv) };
  },
  'gcm-lost-iv': (call) => {
    const { ivLosingClient: client } = call;
    // `gcm-iv` comes first, so any IV here is one that CloudHSM would generate
    if (!client || !findOwnIv(call)) return false;
    return { subject: `an all-zero AES-GCM IV from ${client}`, ...adviseOnLostIv(client) };
  },
  'gcm-zero-iv': (call) => {
    // only SoftHSM2 uses an all-zero IV as given; the other profiles generate an IV instead
    const iv = call.profile === 'softhsm' && findOwnIv(call);
    return iv && isBlank(iv) && { subject: nameZeroIv(iv) };
  },
  'ecdh-without-kdf': ({ parameter }) => parameter?.kind === 'ecdh' && parameter.kdf === CKD_NULL,
};
