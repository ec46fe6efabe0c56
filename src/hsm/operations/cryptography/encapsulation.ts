// ML-KEM. KMS gets the shared secret itself, with a private key that has the `derive` attribute.
// For PKCS #11 the secret becomes a key (derive-operations.ts).
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { isMlKem, type MlKemSet } from '../../../core/cryptography/post-quantum.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { decapsulate, encapsulate } from '../../token/cryptography/ml-kem.js';
import { importSecret } from '../../token/keys/post-quantum-secret.js';
import type { Session } from '../../authority/authority.js';
import { openSealed } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { authorizeKey, mechanismInvalid, type AuthorizedKey } from './p11-operations.js';

/** @throws KeyspanError HsmMechanismInvalid if it is not an ML-KEM key */
function requireMlKemSet({ object: { parameterSet } }: AuthorizedKey): MlKemSet {
  if (isMlKem(parameterSet)) return parameterSet;
  throw mechanismInvalid();
}

/** Creates a shared secret with a public key, or the public half of a private key. */
export function encapsulateWith(key: AuthorizedKey): ReturnType<typeof encapsulate> {
  requireMlKemSet(key);
  const { public: spki } = key.object;
  if (!spki) throw new KeyspanError('HsmUsageRefused');
  return encapsulate(spki);
}

/** @throws KeyspanError HsmDataInvalid if the ciphertext has the wrong length */
export function decapsulateWith(hsm: Hsm, key: AuthorizedKey, ciphertext: Uint8Array): Uint8Array {
  const set = requireMlKemSet(key);
  const privateKey = hsm.hotSecrets.getPrivateKey(key.held.record.id, () => {
    const secret = openSealed(hsm, key.held);
    try {
      return importSecret(set, secret);
    } finally {
      wipe(secret);
    }
  });
  return decapsulate({ set, privateKey }, ciphertext);
}

function authorizePrivateKey(
  hsm: Hsm,
  session: Session,
  { keyId }: HsmFields<'key-encapsulate'>,
): AuthorizedKey {
  const key = authorizeKey(hsm, session, keyId, 'derive');
  if (key.object.class !== 'private-key') throw mechanismInvalid();
  return key;
}

export function encapsulateSecret(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-encapsulate'>,
): HsmResults['key-encapsulate'] {
  const { secret, ciphertext } = encapsulateWith(authorizePrivateKey(hsm, session, fields));
  return { secret, data: ciphertext };
}

export function decapsulateSecret(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-decapsulate'>,
): HsmResults['key-decapsulate'] {
  const key = authorizePrivateKey(hsm, session, fields);
  return { secret: decapsulateWith(hsm, key, fields.data) };
}
