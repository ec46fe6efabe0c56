import { LIMITS } from '../limits.js';

/** The free space of a disk (statfs(2)). */
export interface DiskSpace {
  readonly bavail: number;
  readonly bsize: number;
  /** 0 where the file system does not count files */
  readonly files: number;
  readonly ffree: number;
}

/**
 * Whether a disk has enough space for an object. On a full disk SoftHSM returns CKR_OK and the
 * object works from memory, but its file is truncated.
 */
export function hasFreeSpace({ bavail, bsize, files, ffree }: DiskSpace): boolean {
  const isCounted = files > 0;
  return (
    bavail * bsize >= LIMITS.token_disk_reserve_bytes &&
    (!isCounted || ffree >= LIMITS.token_disk_reserve_files)
  );
}
