import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmKeyId } from '../../../core/ids.js';
import type { HsmFields, HsmResults, SealedData } from '../../../protocol/hsm/frames.js';
import { gcmDecrypt, gcmEncrypt } from '../../token/cryptography/cipher.js';
import type { Handle } from '../../token/token.js';
import { checkUse, type KeyUse } from '../../authority/key-authority.js';
import type { Session } from '../../authority/authority.js';
import type { Hsm } from '../../state/hsm.js';
import { enforce } from '../../authority/refusal.js';
import { requireKeyApproval } from '../quorum/key-approval.js';

/** Returns the handle of an AES key, after checking that this session may use it in this way. */
export function aesKeyFor(hsm: Hsm, session: Session, id: HsmKeyId, use: KeyUse): Handle {
  const { keyring } = hsm.member;
  const entry = keyring.get(id);
  if (!entry) throw new KeyspanError('HsmKeyNotFound');
  const { record } = entry;
  enforce(checkUse(session, record, use));
  if (record.object) {
    if (record.object.type !== 'aes') throw new KeyspanError('HsmUsageRefused');
    requireKeyApproval(hsm, session, record, { service: 'key-usage', approval: undefined });
  }
  return keyring.working(entry);
}

export function seal(hsm: Hsm, key: Handle, aad: Uint8Array, plaintext: Uint8Array): SealedData {
  const iv = hsm.token.iv();
  return { iv, data: gcmEncrypt(hsm.token, key, iv, aad, plaintext) };
}

export function encrypt(hsm: Hsm, session: Session, fields: HsmFields<'encrypt'>): SealedData {
  const key = aesKeyFor(hsm, session, fields.keyId, 'encrypt');
  return seal(hsm, key, fields.aad, fields.data);
}

export function decrypt(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'decrypt'>,
): HsmResults['decrypt'] {
  const key = aesKeyFor(hsm, session, fields.keyId, 'decrypt');
  return { data: gcmDecrypt(hsm.token, key, fields.iv, fields.aad, fields.data) };
}

export function dataKey(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'data-key'>,
): HsmResults['data-key'] {
  const key = aesKeyFor(hsm, session, fields.keyId, 'encrypt');
  const plaintext = hsm.token.random(fields.length);
  const sealed = seal(hsm, key, fields.aad, plaintext);
  if (fields.withPlaintext) return { ...sealed, plaintext };
  wipe(plaintext);
  return sealed;
}

export function random(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'random'>,
): HsmResults['random'] {
  return { data: hsm.token.random(fields.length) };
}
