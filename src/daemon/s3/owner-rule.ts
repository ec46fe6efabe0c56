// Decides whether a home owns S3's directory (src/aws/s3/DESIGN.md, "A directory that a copy
// shares").

/** How a home relates to the one that is recorded as the directory's owner. */
export interface OwnerEvidence {
  /** What the owner's path leads to. A home that cannot be examined counts as the same store. */
  readonly atRecordedPath: 'this home' | 'the same store' | 'something else';
  /** whether this home has the owner's inode and creation time, which a snapshot keeps too */
  readonly hasOwnersIdentity: boolean;
  /** whether this home is on the volume that was recorded, or that the owner's path lies on */
  readonly isOnOwnersVolume: boolean;
  /** whether another home with the owner's identity lies beside the owner's path */
  readonly isOwnerSetAside: boolean;
}

/**
 * Only an `owner` deletes files that other homes may know. A `successor` is a copy whose original
 * cannot be found. It may have been moved, but only the operator can know that.
 */
export type Role = 'owner' | 'copy' | 'successor';

export function decideRole(evidence: OwnerEvidence): Role {
  const { atRecordedPath, hasOwnersIdentity, isOnOwnersVolume, isOwnerSetAside } = evidence;
  if (atRecordedPath === 'the same store') return 'copy';
  const isAtRecordedPath = atRecordedPath === 'this home';
  // a renamed home stays on its volume, and a snapshot is a volume of its own
  if (hasOwnersIdentity && (isAtRecordedPath || isOnOwnersVolume)) return 'owner';
  if (isOwnerSetAside) return 'copy';
  const wasRestored = isAtRecordedPath && isOnOwnersVolume;
  return wasRestored ? 'owner' : 'successor';
}
