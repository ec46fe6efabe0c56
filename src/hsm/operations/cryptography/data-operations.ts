import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmKeyId } from '../../../core/ids.js';
import type { HsmFields, HsmResults, SealedData } from '../../../protocol/hsm/frames.js';
import { gcmDecrypt, gcmEncrypt } from '../../../token/cryptography/cipher.js';
import type { Handle } from '../../../token/token.js';
import { checkUse, type KeyUse } from '../../authority/key-authority.js';
import type { Session } from '../../authority/authority.js';
import type { Machine } from '../../state/machine.js';
import { enforce } from '../../authority/refusal.js';
import { requireKeyApproval } from '../quorum/key-approval.js';

/** Returns the handle of an AES key, after checking that this session may use it in this way. */
export function aesKeyFor(machine: Machine, session: Session, id: HsmKeyId, use: KeyUse): Handle {
  const { keyring } = machine.member;
  const entry = keyring.get(id);
  if (!entry) throw new KeyspanError('HsmKeyNotFound');
  const { record } = entry;
  enforce(checkUse(session, record, use));
  if (record.object) {
    if (record.object.type !== 'aes') throw new KeyspanError('HsmUsageRefused');
    requireKeyApproval(machine, session, record, { service: 'key-usage', approval: undefined });
  }
  return keyring.working(entry);
}

export function seal(
  machine: Machine,
  key: Handle,
  aad: Uint8Array,
  plaintext: Uint8Array,
): SealedData {
  const iv = machine.token.iv();
  return { iv, data: gcmEncrypt(machine.token, key, iv, aad, plaintext) };
}

export function encrypt(
  machine: Machine,
  session: Session,
  fields: HsmFields<'encrypt'>,
): SealedData {
  const key = aesKeyFor(machine, session, fields.keyId, 'encrypt');
  return seal(machine, key, fields.aad, fields.data);
}

export function decrypt(
  machine: Machine,
  session: Session,
  fields: HsmFields<'decrypt'>,
): HsmResults['decrypt'] {
  const key = aesKeyFor(machine, session, fields.keyId, 'decrypt');
  return { data: gcmDecrypt(machine.token, key, fields.iv, fields.aad, fields.data) };
}

export function dataKey(
  machine: Machine,
  session: Session,
  fields: HsmFields<'data-key'>,
): HsmResults['data-key'] {
  const key = aesKeyFor(machine, session, fields.keyId, 'encrypt');
  const plaintext = machine.token.random(fields.length);
  const sealed = seal(machine, key, fields.aad, plaintext);
  if (fields.withPlaintext) return { ...sealed, plaintext };
  wipe(plaintext);
  return sealed;
}

export function random(
  machine: Machine,
  _session: Session,
  fields: HsmFields<'random'>,
): HsmResults['random'] {
  return { data: machine.token.random(fields.length) };
}
