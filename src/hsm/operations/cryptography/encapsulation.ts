// ML-KEM. Both encapsulation and decapsulation require the private key's `derive` attribute.
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { isMlDsa, type MlKemSet } from '../../../core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../core/cryptography/spki.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { decapsulate, encapsulate } from '../../../token/cryptography/ml-kem.js';
import type { Session } from '../../authority/authority.js';
import type { KeyObject } from '../../authority/records.js';
import { openSealed } from '../../state/held-keys.js';
import type { Machine } from '../../state/machine.js';
import { authorizeKey } from './p11-operations.js';

/** the length of m in FIPS 203, algorithm 20 */
const RANDOM_BYTES = 32;

/** @throws KeyspanError HsmMechanismInvalid if the key is not an ML-KEM private key */
function requireMlKemSet({ class: of, parameterSet }: KeyObject): MlKemSet {
  if (of === 'private-key' && parameterSet && !isMlDsa(parameterSet)) return parameterSet;
  throw new KeyspanError('HsmMechanismInvalid');
}

/** Creates a shared secret using the public half of a key. */
export function encapsulateSecret(
  machine: Machine,
  session: Session,
  { keyId }: HsmFields<'key-encapsulate'>,
): HsmResults['key-encapsulate'] {
  const { object } = authorizeKey(machine, session, keyId, 'derive');
  const set = requireMlKemSet(object);
  if (!object.public) throw new KeyspanError('HsmUsageRefused');
  const random = machine.token.random(RANDOM_BYTES);
  try {
    const { secret, ciphertext } = encapsulate(set, extractPublicKeyBits(object.public), random);
    return { secret, data: ciphertext };
  } finally {
    wipe(random);
  }
}

/** @throws KeyspanError HsmDataInvalid if the ciphertext has the wrong length */
export function decapsulateSecret(
  machine: Machine,
  session: Session,
  { keyId, data }: HsmFields<'key-decapsulate'>,
): HsmResults['key-decapsulate'] {
  const { held, object } = authorizeKey(machine, session, keyId, 'derive');
  const set = requireMlKemSet(object);
  const seed = openSealed(machine, held);
  try {
    return { secret: decapsulate({ set, seed }, data) };
  } finally {
    wipe(seed);
  }
}
