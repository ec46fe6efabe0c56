import { deadlineIn } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { withFlag } from '../../../protocol/hsm/objects.js';
import type { Session } from '../../authority/authority.js';
import { flagsOfCopy, checkExtraAttributes, mergeExtra } from '../../authority/key-attributes.js';
import {
  checkDelete,
  checkExtraction,
  checkFipsCurve,
  checkOwner,
  checkReveal,
} from '../../authority/key-authority.js';
import { enforce, granted } from '../../authority/refusal.js';
import { findHeld, heldKey } from '../../state/held-keys.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import type { Hsm } from '../../state/hsm.js';
import { mask } from '../../state/masking.js';
import { toKeyInfo } from './key-search.js';
import { readContent, copyContent, objectFromContent, readPublic } from './object-content.js';
import {
  finishObject,
  generatePrivate,
  generateSecret,
  planObject,
  publicKey,
  type CreationOptions,
} from './object-creation.js';
import type { KeyRecord } from '../../authority/records.js';

/**
 * Generates a secret key. A session key is stored on this HSM right away; any other key is returned
 * masked.
 */
export function generateKey(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-generate'>,
): HsmResults['key-generate'] {
  const common: CreationOptions = fields;
  const as = { class: 'secret-key', local: true, common } as const;
  const plan = planObject(hsm, session, fields.key, as);
  return finishObject(hsm, session, fields.key, generateSecret(hsm, fields), {
    plan,
    common,
  });
}

/** Generates a key pair. Each key has its own record. */
export async function generatePair(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-pair-generate'>,
  timeoutMs: number,
): Promise<HsmResults['key-pair-generate']> {
  const common: CreationOptions = fields;
  const origin = { local: true, common };
  const { privateKey, publicKey: publicAttributes, spec } = fields;
  enforce(checkFipsCurve(hsm.fips, session, spec.curve));
  const secretPlan = planObject(hsm, session, privateKey, { class: 'private-key', ...origin });
  // approvals and shares apply only to the private key
  const { quorum: _, share: __, ...open } = common;
  const publicOrigin = { class: 'public-key', local: true, common: open } as const;
  const publicPlan = publicAttributes && planObject(hsm, session, publicAttributes, publicOrigin);
  const newObject = await generatePrivate(hsm, fields, deadlineIn(timeoutMs));
  const { spki } = newObject;
  if (!spki) throw new KeyspanError('HsmDeviceError');
  const secret = finishObject(hsm, session, privateKey, newObject, {
    plan: secretPlan,
    common,
  });
  if (!publicPlan) return { privateKey: secret };
  const publicHalf = publicKey(spki, { ...newObject, keyId: publicAttributes.keyId });
  const as = { plan: publicPlan, common: open };
  try {
    return {
      privateKey: secret,
      publicKey: finishObject(hsm, session, publicAttributes, publicHalf, as),
    };
  } catch (error) {
    // the private half of a session pair has already been stored
    hsm.sessionKeys.delete(session.id, privateKey.keyId);
    throw error;
  }
}

/** Imports a public key. */
export function importPublic(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-import'>,
): HsmResults['key-import'] {
  const common: CreationOptions = fields;
  const { key, type, der } = fields;
  const read = readPublic(der);
  if (read.type !== type) {
    throw new KeyspanError('HsmDataInvalid', `the public key is not of type ${type}`);
  }
  enforce(checkFipsCurve(hsm.fips, session, read.curve));
  const plan = planObject(hsm, session, key, { class: 'public-key', local: false, common });
  const publicHalf = publicKey(read.spki, { ...read, keyId: key.keyId });
  return finishObject(hsm, session, key, publicHalf, { plan, common });
}

/** Turns a session key into a persistent cluster key with a new id. */
export function keepSessionKey(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'key-keep'>,
): HsmResults['key-keep'] {
  const { fromId, keyId, stamp } = fields;
  if (hsm.hasKey(keyId)) throw new KeyspanError('HsmAlreadyExists');
  const held = heldKey(hsm, session, fromId);
  const { record, sessionKey } = held;
  enforce(checkOwner(session, record, 'keep'));
  const { object } = record;
  if (!sessionKey || !object)
    throw new KeyspanError('HsmUsageRefused', 'the key is not a session key');
  const onToken = { ...object, flags: withFlag(object.flags, 'token', true) };
  const kept: KeyRecord = {
    ...record,
    id: keyId,
    revision: 1,
    object: onToken,
    ...(stamp !== undefined && { stamp }),
  };
  const { proof, blob } = copyContent(hsm, held, kept);
  const info = toKeyInfo({ record: kept, object: onToken });
  return { masked: mask(hsm.masking, { ...kept, proof }, blob), proof, info };
}

/** Creates an object from given bytes. */
export function createObject(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'object-create'>,
): HsmResults['object-create'] {
  const { key, content } = fields;
  const common: CreationOptions = { isSession: fields.isSession, stamp: fields.stamp };
  const plan = planObject(hsm, session, key, { class: content.kind, local: false, common });
  const newObject = objectFromContent(hsm, content, key.keyId);
  if (content.kind === 'private-key') enforce(checkFipsCurve(hsm.fips, session, newObject.curve));
  return finishObject(hsm, session, key, newObject, { plan, common });
}

/** Copies an object. The copy belongs to the caller and is not shared. */
export function copyObject(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'object-copy'>,
): HsmResults['object-copy'] {
  const { key, isSession = false, stamp } = fields;
  if (hsm.hasKey(key.keyId)) throw new KeyspanError('HsmAlreadyExists');
  const held = heldKey(hsm, session, fields.fromId);
  const { record } = held;
  enforce(checkOwner(session, record, 'copy'));
  const { object } = record;
  if (!object) throw new KeyspanError('HsmUsageRefused', 'KMS keys cannot be copied');
  const copied = granted(flagsOfCopy(object, key, !isSession));
  // given attributes replace all stored ones
  const extra = mergeExtra(undefined, key.extra ?? object.extra);
  enforce(checkExtraAttributes(extra.extra));
  // otherwise a copy could be used without the original's approvals
  requireKeyApproval(hsm, session, record, { service: 'key-management', approval: undefined });
  const { id, wrapTemplate, unwrapTemplate, public: spki } = object;
  const templates = {
    ...(wrapTemplate && { wrapTemplate }),
    ...(unwrapTemplate && { unwrapTemplate }),
  };
  const copyAttributes = { id, ...templates, ...key, ...extra };
  const material = copyContent(hsm, held, { ...record, id: key.keyId });
  const plan = { flags: copied.flags, sharedWith: [] };
  const common: CreationOptions = { isSession, stamp };
  return finishObject(
    hsm,
    session,
    copyAttributes,
    { ...object, spki, ...material },
    { plan, common },
  );
}

export function listClasses(
  hsm: Hsm,
  _session: Session,
  { ids }: HsmFields<'object-classes'>,
): HsmResults['object-classes'] {
  return { classes: ids.map((id) => findHeld(hsm, undefined, id)?.record.object?.class ?? null) };
}

/** The bytes of an object, if the caller may read them. */
export function revealObject(
  hsm: Hsm,
  session: Session,
  { keyId, isExtraction }: HsmFields<'object-reveal'>,
): HsmResults['object-reveal'] {
  const held = heldKey(hsm, session, keyId);
  const { record } = held;
  enforce(isExtraction ? checkExtraction(session, record) : checkReveal(session, record));
  requireKeyApproval(hsm, session, record, { service: 'key-management', approval: undefined });
  return { value: readContent(hsm, held) };
}

/**
 * Checks whether the user may delete a key. The deletion itself happens with the commit to the
 * ledger.
 */
export function checkDestroyable(
  hsm: Hsm,
  session: Session,
  { keyId }: HsmFields<'key-destroyable'>,
): HsmResults['key-destroyable'] {
  enforce(checkDelete(session, heldKey(hsm, session, keyId).record));
  return {};
}

/** Deletes a session key. */
export function deleteSessionKey(
  hsm: Hsm,
  session: Session,
  { keyId }: HsmFields<'key-drop'>,
): HsmResults['key-drop'] {
  const sessionKey = hsm.sessionKeys.get(session.id, keyId);
  if (!sessionKey) throw new KeyspanError('HsmKeyNotFound');
  enforce(checkDelete(session, sessionKey.record));
  hsm.sessionKeys.delete(session.id, keyId);
  hsm.hotSecrets.drop(keyId);
  return {};
}
