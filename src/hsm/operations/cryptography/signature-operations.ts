import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { sign, verify } from '../../../token/cryptography/signature.js';
import type { Session } from '../../authority/authority.js';
import {
  checkHashStrength,
  checkPublicHalf,
  checkUse,
  getKeyObject,
} from '../../authority/key-authority.js';
import { enforce } from '../../authority/refusal.js';
import { heldKey, workingHandle } from '../../state/held-keys.js';
import type { Machine } from '../../state/machine.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import { signWithSeed, verifySeedSignature, type SeedSignatureInput } from './seed-signature.js';
import { checkKey, isTokenMechanism, namedInput } from './sign-mechanism.js';

/** Builds the input for ML-DSA and Ed25519ph. */
const seedInput = ({
  data,
  digested,
}: Pick<HsmFields<'key-sign'>, 'data' | 'digested'>): SeedSignatureInput => ({
  data,
  digested,
  variant: { signs: digested ? 'digest' : 'hash' },
});

/** Signs with a private key. */
export function signData(
  machine: Machine,
  session: Session,
  fields: HsmFields<'key-sign'>,
): HsmResults['key-sign'] {
  const { mechanism, approval } = fields;
  const held = heldKey(machine, session, fields.keyId);
  const { record } = held;
  enforce(checkUse(session, record, 'sign'));
  const object = getKeyObject(record);
  checkKey(mechanism, object);
  if (machine.fips && !fields.allowWeakHash && mechanism.name === 'ecdsa' && mechanism.hash) {
    enforce(checkHashStrength(mechanism.hash, object.curve));
  }
  const input = isTokenMechanism(mechanism) ? namedInput(object, mechanism, fields) : undefined;
  requireKeyApproval(machine, session, record, { service: 'key-usage', approval });
  if (input) return { signature: sign(machine.token, workingHandle(machine, held), input) };
  return { signature: signWithSeed(machine, held, seedInput(fields)) };
}

/** Verifies a signature with a public key. */
export function verifyData(
  machine: Machine,
  session: Session,
  fields: HsmFields<'key-verify'>,
): HsmResults['key-verify'] {
  const { mechanism, signature, half } = fields;
  const { record } = heldKey(machine, session, fields.keyId);
  enforce((half ? checkPublicHalf : checkUse)(session, record, 'verify'));
  const object = getKeyObject(record);
  checkKey(mechanism, object);
  const { public: spki } = object;
  if (!spki) throw new KeyspanError('HsmUsageRefused', 'the key has no public key');
  if (!isTokenMechanism(mechanism)) {
    return { valid: verifySeedSignature(object, spki, { ...seedInput(fields), signature }) };
  }
  const input = namedInput(object, mechanism, fields);
  return { valid: verify(machine.token, spki, input, signature) };
}
