import { X509Certificate, verify } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import { encodeCbor } from '../../../protocol/hsm/frame-codec.js';
import { type HsmFields, type HsmResults, BACKUP_KEY_NAME } from '../../../protocol/hsm/frames.js';
import { joinTranscript, type MaskingHandover } from '../../../protocol/hsm/member-frames.js';
import {
  abandonJoin,
  beginJoin,
  destroyMaskingKeys,
  findMaskingKeys,
  finishJoin,
  createMaskingKeys,
  wrapForJoiner,
  type MaskingKeys,
} from '../../token/keys/masking-keys.js';
import { destroyObject } from '../../token/objects.js';
import {
  findIdentity,
  hasWorkingIdentity,
  createIdentity,
  signAsIdentity,
} from '../../token/cryptography/identity.js';
import type { Session } from '../../authority/authority.js';
import { newUser } from './user-operations.js';
import type { Hsm } from '../../state/hsm.js';
import { witnessMasking } from '../../state/masking.js';
import { changePolicies } from '../../state/policies.js';
import { openUsers, sealUsers, replaceUsers } from './user-table.js';

/**
 * How an HSM becomes a member of a cluster. The first HSM creates the masking keys. Later ones get
 * them from a member, which verifies their certificates (src/hsm/DESIGN.md, "Masking"). The last
 * step writes the `member` record; until then the phase stays `new`.
 */
export function identity(hsm: Hsm): HsmResults['identity'] {
  const { token } = hsm;
  const found = findIdentity(token);
  if (found && hasWorkingIdentity(token)) return { publicKey: found.publicKey };
  if (found) destroyObject(token, found.handle);
  const { publicKey } = createIdentity(token);
  return { publicKey };
}

function storeMembership(hsm: Hsm, root: string, certificates: readonly string[]): void {
  const { metadata } = hsm.member;
  metadata.put('masking', witnessMasking(hsm.masking));
  metadata.put('root', Buffer.from(root));
  metadata.put('certificates', encodeCbor(certificates));
  hsm.token.flusher?.flushBeforeNextWrite();
  metadata.put('member', encodeCbor(hsm.identity.hsm));
  hsm.watchFiles();
}

export async function found(hsm: Hsm, fields: HsmFields<'found'>): Promise<HsmResults['found']> {
  const { soPin, userPin } = hsm.identity;
  const appUser = await newUser(hsm, { ...fields.appUser, role: 'appliance-user' });
  const admin = await newUser(hsm, { ...fields.admin, role: 'unactivated-admin' });
  // a concurrent request may have made it a member
  if (hsm.phase !== 'new') throw new KeyspanError('HsmPhase');
  // reuse the keys of an interrupted attempt, so that there is only one set
  const existing = findMaskingKeys(hsm.token);
  if (existing && existing.id !== fields.maskingKeyId) throw new KeyspanError('HsmPhase');
  // every member has one
  identity(hsm);
  hsm.loadMember(existing ?? createMaskingKeys(hsm.token, { soPin, userPin }, fields.maskingKeyId));
  hsm.putUser(appUser);
  hsm.putUser(admin);
  // without this record, a repair would take a missed change to the policies for a lost one
  changePolicies(hsm, {});
  storeMembership(hsm, fields.root, fields.certificates);
  return {};
}

/** Generates a temporary join key, and signs it with the identity key. */
export function joinOffer(hsm: Hsm): HsmResults['join-offer'] {
  const { hsm: id, cluster } = hsm.identity;
  const offer = asOfficer(hsm, () => {
    // only one offer can be open at a time
    if (hsm.joinKey) abandonJoin(hsm.token, hsm.joinKey);
    hsm.joinKey = undefined;
    return beginJoin(hsm.token, hsm.identity.soPin);
  });
  hsm.joinKey = offer;
  // signing needs the user's login because the identity key is private; the join key survives the
  // change of login
  const transcript = joinTranscript(cluster, id, offer.publicKey);
  return { publicKey: offer.publicKey, signature: signAsIdentity(hsm.token, transcript) };
}

/** Runs `work` as the security officer, then logs the user back in, even after an error. */
function asOfficer<T>(hsm: Hsm, work: () => T): T {
  const { soPin, userPin } = hsm.identity;
  hsm.token.loginOfficer(soPin);
  try {
    return work();
  } finally {
    hsm.token.loginUser(userPin);
  }
}

export function join(hsm: Hsm, fields: HsmFields<'join'>): HsmResults['join'] {
  hsm.loadMember(receiveMaskingKeys(hsm, fields));
  return completeJoin(hsm, fields, () => {
    const table = openUsers(hsm, fields.users);
    replaceUsers(hsm, table);
    hsm.raiseEpoch(table.epoch);
  });
}

/**
 * Makes an HSM with a damaged token a member again. It keeps its keys and users; the daemon
 * restores those that it has lost afterwards.
 * @throws KeyspanError HsmDeviceError when it needs a handover from another HSM
 */
export function rejoin(hsm: Hsm, fields: HsmFields<'rejoin'>): HsmResults['rejoin'] {
  const { wrapped, maskingKeyId, unverified, users } = fields;
  const masking = wrapped
    ? receiveMaskingKeys(hsm, { wrapped, maskingKeyId })
    : findMaskingKeys(hsm.token);
  const damaged = new KeyspanError('HsmDeviceError', 'its masking keys are lost or damaged');
  if (masking?.id !== maskingKeyId) throw damaged;
  hsm.loadMember(masking);
  return completeJoin(hsm, fields, () => {
    const isTrusted = wrapped !== undefined || (unverified && !hsm.member.metadata.get('masking'));
    if (!isTrusted && !hsm.hasSoundMasking()) throw damaged;
    const table = users && openUsers(hsm, users);
    if (table) hsm.raiseEpoch(table.epoch);
    if (hsm.hasApplianceUser) return;
    const user = table?.users.find(({ role }) => role === 'appliance-user');
    if (!user) throw new KeyspanError('HsmDeviceError', 'its appliance user is lost');
    hsm.putUser(user);
  });
}

function receiveMaskingKeys(
  hsm: Hsm,
  { wrapped, maskingKeyId }: Pick<HsmFields<'join'>, 'wrapped' | 'maskingKeyId'>,
): MaskingKeys {
  const offer = hsm.joinKey;
  if (!offer) throw new KeyspanError('HsmPhase', 'join needs a join-offer first');
  hsm.joinKey = undefined;
  // damaged ones, or those of an interrupted attempt
  destroyMaskingKeys(hsm.token);
  const { userPin } = hsm.identity;
  return asOfficer(hsm, () => finishJoin(hsm.token, offer, wrapped, userPin, maskingKeyId));
}

/** Stores the membership after `prepare`. After an error the phase is `new` again. */
function completeJoin(
  hsm: Hsm,
  { root, certificates }: Pick<HsmFields<'join'>, 'root' | 'certificates'>,
  prepare: () => void,
): Record<string, never> {
  try {
    prepare();
    storeMembership(hsm, root, certificates);
  } catch (error) {
    hsm.unloadMember();
    throw error;
  }
  return {};
}

/** Wraps the masking keys for a joining HSM, if its certificate chain ends at this HSM's root. */
export function handover(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'handover'>,
): HsmResults['handover'] {
  const root = hsm.member.metadata.get('root');
  if (!root) throw new KeyspanError('HsmPhase');
  const joiner = checkChain(fields.certificates, Buffer.from(root).toString('utf8'));
  const { cluster } = hsm.identity;
  if (!joiner.subject.split('\n').includes(`CN=${fields.hsm}`)) {
    throw new KeyspanError('HsmBadRecord', 'the certificate belongs to a different HSM');
  }
  const transcript = joinTranscript(cluster, fields.hsm, fields.publicKey);
  if (!isSignatureValid(joiner, transcript, fields.signature)) {
    throw new KeyspanError('HsmBadRecord', 'the joining HSM did not sign its key');
  }
  return newHandover(hsm, fields.publicKey);
}

/** Wraps the masking keys for a backup key, if its certificate chain ends at this HSM's root. */
export function backup(
  hsm: Hsm,
  _session: Session,
  { certificates }: HsmFields<'backup'>,
): HsmResults['backup'] {
  const root = hsm.member.metadata.get('root');
  if (!root) throw new KeyspanError('HsmPhase');
  const { subject, publicKey } = checkChain(certificates, Buffer.from(root).toString('utf8'));
  if (!subject.split('\n').includes(`CN=${BACKUP_KEY_NAME}`)) {
    throw new KeyspanError('HsmBadRecord', 'the certificate is not for a backup key');
  }
  return newHandover(hsm, publicKey.export({ type: 'spki', format: 'der' }));
}

function newHandover(hsm: Hsm, publicKey: Uint8Array): MaskingHandover {
  if (!hsm.hasSoundMasking()) {
    throw new KeyspanError('HsmDeviceError', 'the masking keys on this token are damaged');
  }
  const { masking } = hsm.masking;
  return {
    maskingKeyId: masking.id,
    wrapped: wrapForJoiner(hsm.token, masking, publicKey),
    users: sealUsers(hsm),
  };
}

/** Also returns false if the key has an unsuitable type. */
function isSignatureValid(
  signer: X509Certificate,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  return tryOr(() => verify('sha256', message, signer.publicKey, signature), false);
}

/**
 * Verifies a certificate chain up to `root`. Dates are ignored, because hardware does not expire
 * and an HSM has no trusted clock.
 * @returns the first certificate
 */
function checkChain(pems: readonly string[], root: string): X509Certificate {
  const chain = [...pems, root].map(readCertificate);
  for (let at = 0; at + 1 < chain.length; at += 1) {
    const [child, parent] = [chain[at], chain[at + 1]];
    if (!child || !parent?.ca || !child.checkIssued(parent) || !child.verify(parent.publicKey)) {
      throw new KeyspanError('HsmBadRecord', 'the certificate chain does not end at the root');
    }
  }
  return chain[0] as X509Certificate;
}

function readCertificate(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    throw new KeyspanError('HsmBadRecord', 'a certificate cannot be read', { cause });
  }
}

/** Exists only to produce the last audit log entry before the daemon deletes the token. */
export const leave = (): HsmResults['leave'] => ({});
