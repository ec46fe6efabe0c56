import { X509Certificate } from 'node:crypto';
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import { formatAnchorReference, type MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import { ADMIN_SERVICES } from '../../protocol/hsm/user-schemas.js';
import type { BackupChanges, PolicyChanges } from '../../protocol/keyspan/backup-actions.js';
import type { RunningCluster } from '../running-cluster.js';

type Comparison = HsmResults['users-compare'];

/**
 * Finds the changes to users and policies that restoring a backup would undo.
 * @param earlier the backup's user table, which only an HSM can decrypt
 * @returns undefined if no HSM answers
 */
export async function findChanges(
  cluster: RunningCluster,
  earlier: Uint8Array,
): Promise<BackupChanges | undefined> {
  const answers = await compareOnHsms(cluster, earlier);
  const [first] = answers;
  if (!first) return undefined;
  // an older password can be recognized only on the HSMs that have the backup's own hash
  const recognized = answers.flatMap(({ kept }) => kept.filter((user) => user.password === 'same'));
  const unchanged = new Set(listNames(recognized));
  const others = first.kept.filter(({ username }) => !unchanged.has(username));
  return {
    deletedUsers: first.deleted.toSorted(),
    passwords: listNames(others.filter(({ password }) => password === 'changed')),
    unknownPasswords: listNames(others.filter(({ password }) => password === 'unknown')),
    userKeys: listNames(first.kept.filter(({ isKeyChanged }) => isKeyChanged)),
    policies: first.policies && comparePolicies(first.policies),
  };
}

const listNames = (users: Comparison['kept']): string[] =>
  users.map(({ username }) => username).toSorted();

async function compareOnHsms(
  { members, users }: RunningCluster,
  earlier: Uint8Array,
): Promise<Comparison[]> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  const requests = members
    .filter(({ channel }) => channel)
    .map(async (member) => {
      const present = await users.completeUsers(member.id);
      return await member.ask('users-compare', { earlier, ...(present && { present }) }, deadline);
    });
  const outcomes = await Promise.allSettled(requests);
  return outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []));
}

function comparePolicies({ before, now }: NonNullable<Comparison['policies']>): PolicyChanges {
  const quorums = ADMIN_SERVICES.map((service) => ({
    service,
    from: before.quorum[service],
    to: now.quorum[service],
  }));
  const enforcement = { from: before.mtls.level, to: now.mtls.level };
  return {
    quorums: quorums.filter(({ from, to }) => from !== to),
    addedAnchors: listOtherAnchors(now.mtls, { except: before.mtls }),
    removedAnchors: listOtherAnchors(before.mtls, { except: now.mtls }),
    ...(enforcement.from !== enforcement.to && { enforcement }),
  };
}

/** Anchors are compared by certificate, because a new one can get a removed one's reference. */
function listOtherAnchors(
  { anchors }: MtlsPolicy,
  { except }: { except: MtlsPolicy },
): PolicyChanges['addedAnchors'] {
  const known = new Set(except.anchors.map(({ certificate }) => certificate));
  return anchors
    .filter(({ certificate }) => !known.has(certificate))
    .map(({ reference, certificate }) => {
      // Node gives no text for an empty subject
      const subject = new X509Certificate(certificate).subject as string | undefined;
      return {
        reference: formatAnchorReference(reference),
        subject: subject?.replaceAll('\n', ', ') ?? '',
      };
    });
}
