import { CKM } from '../../../core/pkcs11.js';
import type { RuleSet } from '../../../protocol/rules/cloudhsm-rules.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import { P11_CALLS, SINGLE_PART_CALLS } from '../../../protocol/p11/calls.js';
import { dataMaxIn, type MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import { fail } from '../failure.js';
import { requireUser, type Handlers } from './handlers.js';
import { keyFor } from '../operations/key-use.js';
import { getMechanismInfo } from '../operations/parameters.js';

type Purpose = HsmFields<'direct-use'>['purpose'];

/** Maps the id of an Init call to the kind of operation that it starts. */
const PURPOSES: ReadonlyMap<number, Purpose> = new Map(
  Object.values(SINGLE_PART_CALLS).map(({ init, purpose }) => [P11_CALLS[init].id, purpose]),
);

/**
 * Whether the daemon must take part in the operation. It computes μ for ML-DSA. In the CloudHSM
 * profile it also supplies the GCM IVs, and applies the rules about parameters and hashes.
 */
function needsDaemon(
  purpose: Purpose,
  { type, family, parameter }: MechanismInfo,
  rules: RuleSet,
): boolean {
  if (family === 'ml-dsa') return true;
  if (parameter === 'oaep') return rules.has('oaep-mgf');
  if (parameter === 'eddsa') return rules.has('eddsa-context');
  if (purpose === 'encrypt') return type === CKM.AES_GCM && rules.has('gcm-iv');
  return family === 'ec' && rules.has('fips-weak-hash');
}

export const DIRECT_CALLS: Handlers = {
  C_DirectUse: async (application, [handle, init, type, key]) => {
    const { view } = application.session(handle);
    const { isLocal, profile } = application.options;
    requireUser(view);
    const purpose = PURPOSES.get(init);
    const info = getMechanismInfo({ type, parameter: undefined }, profile);
    if (!isLocal || !purpose || needsDaemon(purpose, info, view.rules)) {
      throw fail('FUNCTION_REJECTED');
    }
    const { id: keyId } = keyFor(view, key, info, purpose);
    const hsm = view.directHsm(keyId);
    if (hsm === undefined) throw fail('FUNCTION_REJECTED');
    const dataMax = dataMaxIn(profile, info);
    const fields = { purpose, mechanism: type, handle: key, keyId, ...(dataMax && { dataMax }) };
    const call = application.call();
    const { socket, ticket } = await view.session.runOn(hsm, 'direct-use', fields, call);
    return [socket, ticket];
  },
};
