import { equalConstantTime, wipe } from '../../../core/bytes.js';
import { deadlineIn, type Deadline } from '../../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../../core/errors.js';
import type { HsmKeyId } from '../../../core/ids.js';
import { decodeCbor, encodeCbor } from '../../../protocol/hsm/frame-codec.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { takePage } from '../../../protocol/hsm/paging.js';
import { AES_256 } from '../../token/key-kind.js';
import { importKey } from '../../token/keys/key-transport.js';
import { proveKey } from '../../token/cryptography/mac.js';
import { destroyObject } from '../../token/objects.js';
import type { Handle } from '../../token/token.js';
import { generateSessionKey, wrapKey } from '../../token/keys/wrapping.js';
import { checkTransfer } from '../../authority/key-authority.js';
import type { Session } from '../../authority/authority.js';
import { enforce, checkDeadline } from '../../authority/refusal.js';
import { newClusterKey, newEllipticClusterKey } from '../../state/cluster-key.js';
import { findHeld } from '../../state/held-keys.js';
import { isSealed, type SealedKey } from '../../state/sealed-keys.js';
import type { Hsm, UnmaskedKey } from '../../state/hsm.js';
import { mask, openSecret, sealSecret, unmask } from '../../state/masking.js';
import { proveSecret } from '../../state/proofs.js';
import { decodeKeyRecord, KEY_RECORD_VERSION, type KeyRecord } from '../../authority/records.js';

const NOTHING = new Uint8Array(0);

/** The fields of a new KMS key or cluster key. */
type NewKeyFields = HsmFields<'generate'>;

function newRecord(session: Session, fields: NewKeyFields, proof: Uint8Array): KeyRecord {
  return {
    version: KEY_RECORD_VERSION,
    id: fields.keyId,
    revision: 1,
    kind: fields.kind,
    owner: session.username,
    sharedWith: [],
    label: fields.label,
    ...(fields.stamp !== undefined && { stamp: fields.stamp }),
    usage: { encrypt: fields.kind === 'aes-256', decrypt: fields.kind === 'aes-256' },
    proof,
  };
}

/** Generates a key and returns it masked. `insert` then writes it to the token of each HSM. */
export async function generate(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'generate'>,
): Promise<HsmResults['generate']> {
  if (hsm.hasKey(fields.keyId)) throw new KeyspanError('HsmAlreadyExists');
  if (fields.kind === 'cluster-key') return await generateClusterKey(hsm, session, fields);
  if (session.role === 'appliance-user') throw new KeyspanError('HsmRoleRefused');
  return maskNew(hsm, session, fields, generateSessionKey(hsm.token));
}

/** Like `generate`, with given key material, which is wiped. */
export function importMaterial(
  hsm: Hsm,
  session: Session,
  { material, ...fields }: HsmFields<'import'>,
): HsmResults['import'] {
  try {
    if (hsm.hasKey(fields.keyId)) throw new KeyspanError('HsmAlreadyExists');
    const key = importKey(hsm.token, AES_256, material);
    return maskNew(hsm, session, { ...fields, kind: 'aes-256' }, key);
  } finally {
    wipe(material);
  }
}

/** Computes the proof of a session key, masks the key, and destroys its object. */
function maskNew(
  hsm: Hsm,
  session: Session,
  fields: NewKeyFields,
  key: Handle,
): HsmResults['generate'] {
  const { token, masking } = hsm;
  try {
    const proof = proveKey(token, key, fields.keyId);
    const blob = wrapKey(token, masking.masking.wrap, key);
    return { masked: mask(masking, newRecord(session, fields, proof), blob), proof };
  } finally {
    destroyObject(token, key);
  }
}

/**
 * Generates the key for the cluster's CSR and certificate. It is stored as a sealed secret rather
 * than a key object, because the daemon's TLS server needs its bytes.
 */
async function generateClusterKey(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'generate'>,
): Promise<HsmResults['generate']> {
  if (session.role !== 'appliance-user') throw new KeyspanError('HsmRoleRefused');
  const secret = fields.elliptic ? newEllipticClusterKey() : await rsaClusterKey(hsm);
  try {
    const proof = proveSecret(secret, fields.keyId);
    const blob = sealSecret(hsm.masking, secret, fields.keyId);
    return { masked: mask(hsm.masking, newRecord(session, fields, proof), blob), proof };
  } finally {
    wipe(secret);
  }
}

/** Returns the pregenerated key the first time, and generates a new one otherwise. */
async function rsaClusterKey(hsm: Hsm): Promise<Buffer> {
  const pending = hsm.clusterKey ?? newClusterKey();
  hsm.clusterKey = undefined;
  return await pending;
}

/** Writes a masked key to this token. Idempotent; a different key with the same id is refused. */
export async function insert(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'insert'>,
  timeoutMs: number,
): Promise<HsmResults['insert']> {
  const deadline = deadlineIn(timeoutMs);
  const { object, record } = unmask(hsm.masking, fields.masked);
  enforce(checkTransfer(session, record));
  // copied, because the frame's memory is reused and a view would send a thread the whole chunk
  const key = { record: Uint8Array.from(object.record), blob: Uint8Array.from(object.blob) };
  // there must be no await between this check and adding the `installing` entry below
  while (hsm.installing.has(record.id)) await hsm.installing.get(record.id);
  checkDeadline(deadline);
  const known = existingRecord(hsm, record.id);
  if (known) return confirmExisting(hsm, known, record);
  if (hsm.member.keyring.release(record)) {
    return { keyId: record.id, revision: record.revision, proof: record.proof };
  }
  if (isSealed(record)) return insertSealed(hsm, record, object.blob);
  const work = install(hsm, key, deadline);
  const settled = work
    .then(ignoreOutcome, ignoreOutcome)
    .finally(() => hsm.installing.delete(record.id));
  hsm.installing.set(record.id, settled);
  return await work;
}

const ignoreOutcome = (): void => undefined;

async function install(
  hsm: Hsm,
  key: UnmaskedKey,
  deadline: Deadline,
): Promise<HsmResults['insert']> {
  const { handle, proof } = await hsm.install(key, deadline);
  const record = decodeKeyRecord(key.record);
  hsm.member.keyring.add(record, Buffer.from(handle), 'good');
  return { keyId: record.id, revision: record.revision, proof };
}

function confirmExisting(hsm: Hsm, known: KeyRecord, record: KeyRecord): HsmResults['insert'] {
  if (!equalConstantTime(known.proof, record.proof)) throw new KeyspanError('HsmAlreadyExists');
  const { keyring } = hsm.member;
  const entry = keyring.get(known.id);
  // a matching record does not prove that the copy is correct
  if (entry && !keyring.prove(entry)) throw new KeyspanError('HsmKeyUnproven');
  return { keyId: known.id, revision: known.revision, proof: known.proof };
}

function insertSealed(hsm: Hsm, record: KeyRecord, blob: Uint8Array): HsmResults['insert'] {
  const proof = proveSealedKey(hsm, { record, blob });
  if (!equalConstantTime(proof, record.proof)) throw new KeyspanError('HsmKeyUnproven');
  hsm.member.secrets.put(record, blob);
  return { keyId: record.id, revision: record.revision, proof: record.proof };
}

/** A public key is stored in its record, so its proof covers only those public bytes. */
function proveSealedKey(hsm: Hsm, { record, blob }: SealedKey): Buffer {
  const { object, id } = record;
  if (object?.class === 'public-key') return proveSecret(object.public ?? NOTHING, id);
  if (object?.class === 'data' && blob.length === 0) return proveSecret(blob, id);
  const secret = openSecret(hsm.masking, blob, id);
  try {
    return proveSecret(secret, id);
  } finally {
    wipe(secret);
  }
}

const existingRecord = (hsm: Hsm, id: HsmKeyId): KeyRecord | undefined =>
  findHeld(hsm, undefined, id)?.record;

export function extract(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'extract'>,
): HsmResults['extract'] {
  return { masked: maskedCopy(hsm, session, fields.keyId) };
}

function maskedCopy(hsm: Hsm, session: Session, id: HsmKeyId): Uint8Array {
  const context = hsm.masking;
  const secret = hsm.member.secrets.get(id);
  if (secret) {
    enforce(checkTransfer(session, secret.record));
    return mask(context, secret.record, secret.blob);
  }
  const { keyring } = hsm.member;
  const entry = keyring.get(id);
  if (!entry) throw new KeyspanError('HsmKeyNotFound');
  enforce(checkTransfer(session, entry.record));
  if (!keyring.prove(entry)) throw new KeyspanError('HsmKeyUnproven');
  const blob = wrapKey(hsm.token, context.masking.wrap, entry.handle);
  return mask(context, entry.record, blob);
}

/** Returns masked keys for a backup. The daemon requests missing ones from another HSM. */
export function backupKeys(
  hsm: Hsm,
  session: Session,
  { keyIds }: HsmFields<'backup-keys'>,
): HsmResults['backup-keys'] {
  const keys = keyIds.flatMap((id) => {
    try {
      return [{ id, masked: maskedCopy(hsm, session, id) }];
    } catch (error) {
      const isAbsent = isKeyspanError(error, 'HsmKeyNotFound');
      if (isAbsent || isKeyspanError(error, 'HsmKeyUnproven')) return [];
      throw error;
    }
  });
  const { items, more } = takePage(keys, keyIds.length);
  return { keys: items, more };
}

/** Makes deleted keys unusable until their turn comes to be discarded. */
export async function hide(
  hsm: Hsm,
  _session: Session,
  { keyIds }: HsmFields<'hide'>,
): Promise<Record<string, never>> {
  const hideOne = async (id: HsmKeyId): Promise<void> => {
    hsm.directUses.endKey(id);
    while (hsm.installing.has(id)) await hsm.installing.get(id);
    hsm.member.keyring.withhold(id);
    hsm.member.secrets.withhold(id);
    hsm.hotSecrets.drop(id);
  };
  await Promise.all(keyIds.map(hideOne));
  return {};
}

/**
 * Destroys this HSM's copy of an abandoned or deleted key. Idempotent. It waits for any write of
 * the key in progress, so that no copy appears after the response.
 */
export async function discard(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'discard'>,
  timeoutMs: number,
): Promise<Record<string, never>> {
  hsm.directUses.endKey(fields.keyId);
  const deadline = deadlineIn(timeoutMs);
  while (hsm.installing.has(fields.keyId)) await hsm.installing.get(fields.keyId);
  checkDeadline(deadline);
  const { keyring } = hsm.member;
  if (fields.withhold) keyring.withhold(fields.keyId);
  else keyring.delete(fields.keyId);
  hsm.member.secrets.delete(fields.keyId);
  hsm.hotSecrets.drop(fields.keyId);
  return {};
}

export function clusterKey(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'cluster-key'>,
): HsmResults['cluster-key'] {
  const secret = hsm.member.secrets.get(fields.keyId);
  if (secret?.record.kind !== 'cluster-key') throw new KeyspanError('HsmKeyNotFound');
  return { privateKey: openSecret(hsm.masking, secret.blob, fields.keyId) };
}

/**
 * Returns the newest store revisions that this token has seen. A store with a lower revision is an
 * outdated copy.
 */
export function storeSeen(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'store-seen'>,
): HsmResults['store-seen'] {
  const { metadata, keyring } = hsm.member;
  const noted = decodeStoreWatermark(metadata.get('store'));
  const { note } = fields;
  const isNewer = note && (note.store !== noted?.store || note.stamp > noted.stamp);
  if (isNewer) metadata.put('store', encodeCbor([note.store, note.stamp]));
  const { store, stamp } = (isNewer ? note : noted) ?? { store: null, stamp: 0 };
  return { store, stamp, recordStamp: keyring.newestWatermark() };
}

function decodeStoreWatermark(
  body: Uint8Array | undefined,
): { store: string; stamp: number } | undefined {
  if (!body) return undefined;
  const [store, stamp] = decodeCbor(body, 'HsmBadRecord') as [string, number];
  return { store, stamp };
}
