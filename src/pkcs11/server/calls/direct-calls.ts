import { CKM } from '../../../core/pkcs11.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import { P11_CALLS, SINGLE_PART_CALLS } from '../../../protocol/p11/calls.js';
import {
  dataMaxIn,
  type MechanismInfo,
  type Profile,
} from '../../../protocol/p11/mechanism-table.js';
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
 * Whether the daemon must take part in the operation. It computes μ for ML-DSA and, in the CloudHSM
 * profile, supplies the GCM IVs, as CloudHSM requires.
 */
const needsDaemon = (
  purpose: Purpose,
  { type, family }: MechanismInfo,
  profile: Profile,
): boolean =>
  family === 'ml-dsa' || (profile === 'cloudhsm' && purpose === 'encrypt' && type === CKM.AES_GCM);

export const DIRECT_CALLS: Handlers = {
  C_DirectUse: async (application, [handle, init, type, key]) => {
    const { view } = application.session(handle);
    const { isLocal, profile } = application.options;
    requireUser(view);
    const purpose = PURPOSES.get(init);
    const info = getMechanismInfo({ type, parameter: undefined }, profile);
    if (!isLocal || !purpose || needsDaemon(purpose, info, profile)) {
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
