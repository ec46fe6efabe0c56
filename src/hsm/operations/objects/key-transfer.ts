import { equalConstantTime } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { wrapKey } from '../../token/keys/wrapping.js';
import { checkOwner, checkTransfer, getKeyObject } from '../../authority/key-authority.js';
import type { Session } from '../../authority/authority.js';
import { enforce } from '../../authority/refusal.js';
import { heldKey } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { mask, unmask } from '../../state/masking.js';
import { digestRecord, KEY_RECORD_VERSION, type KeyRecord } from '../../authority/records.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import { copyContent } from './object-content.js';

/** Returns the record for a cluster that does not have the key yet: revision 1 and no watermark. */
function withFirstRevision(record: KeyRecord): KeyRecord {
  const { stamp: _, ...rest } = record;
  return { ...rest, revision: 1 };
}

/** Exports a key to a cluster of the same family, which has the same masking keys. */
export function exportKey(
  hsm: Hsm,
  session: Session,
  { keyId, as }: HsmFields<'key-export'>,
): HsmResults['key-export'] {
  if (as) return exportCopy(hsm, session, { keyId, as });
  const { record, entry, sealed } = heldKey(hsm, undefined, keyId);
  enforce(checkTransfer(session, record));
  if (!getKeyObject(record))
    throw new KeyspanError('HsmUsageRefused', 'keys without attributes cannot leave the cluster');
  const context = hsm.masking;
  const first = withFirstRevision(record);
  if (sealed) return { masked: mask(context, first, sealed.blob), proof: record.proof };
  if (!entry || !hsm.member.keyring.prove(entry)) throw new KeyspanError('HsmKeyUnproven');
  const blob = wrapKey(hsm.token, context.masking.wrap, entry.handle);
  return { masked: mask(context, first, blob), proof: record.proof };
}

/** Exports a key as a new key, with its own id and reference. */
function exportCopy(
  hsm: Hsm,
  session: Session,
  { keyId, as }: Required<HsmFields<'key-export'>>,
): HsmResults['key-export'] {
  const held = heldKey(hsm, undefined, keyId);
  const { record } = held;
  enforce(checkOwner(session, record, 'copy'));
  // otherwise a copy could be used without the original's approvals
  requireKeyApproval(hsm, session, record, { service: 'key-management', approval: undefined });
  const { stamp: _, object, ...rest } = record;
  const { reference, stamp } = as;
  const copy: KeyRecord = {
    ...rest,
    version: KEY_RECORD_VERSION,
    id: as.keyId,
    revision: 1,
    ...(object && { object: { ...object, reference } }),
    ...(stamp !== undefined && { stamp }),
  };
  const { proof, blob } = copyContent(hsm, held, copy);
  return { masked: mask(hsm.masking, { ...copy, proof }, blob), proof };
}

/** Checks whether a user may import a key from a cluster of the same family. */
export function checkAcceptable(
  hsm: Hsm,
  session: Session,
  { masked }: HsmFields<'key-acceptable'>,
): HsmResults['key-acceptable'] {
  const { record } = unmask(hsm.masking, masked);
  enforce(checkTransfer(session, record));
  for (const name of [record.owner, ...record.sharedWith]) {
    if (hsm.users.get(name)?.role === 'crypto-user') continue;
    throw new KeyspanError('HsmUserNotFound', 'Specified user does not exist');
  }
  const existing = findSameKey(hsm, record);
  if (!existing) return { isHere: false };
  // a change gives a record the newest version, even if a later change undoes it
  const same = digestRecord({ ...withFirstRevision(existing), version: record.version });
  if (existing.id === record.id && equalConstantTime(same, digestRecord(record))) {
    return { isHere: true };
  }
  throw new KeyspanError('HsmAlreadyExists', 'another key has this reference');
}

/** Finds a key with the same id or reference. */
function findSameKey(hsm: Hsm, record: KeyRecord): KeyRecord | undefined {
  const { keyring, secrets } = hsm.member;
  const same = keyring.get(record.id)?.record ?? secrets.get(record.id)?.record;
  if (same) return same;
  const reference = getKeyObject(record)?.reference;
  let found: KeyRecord | undefined;
  const visit = (other: KeyRecord): void => {
    if (getKeyObject(other)?.reference === reference) found = other;
  };
  keyring.records(visit);
  for (const { record: other } of secrets.keys()) visit(other);
  return found;
}
