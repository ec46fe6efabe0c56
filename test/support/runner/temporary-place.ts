import { accessSync, constants, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A run needs about 0.1 GiB at its peak; a container has 64 MiB in /dev/shm. */
const FREE_MIN_BYTES = 512 << 20;

/**
 * Tests of how files are written, replaced and damaged. They need a real disk, because only a disk
 * reuses inodes.
 */
export const DISK_TESTS = [
  'test/audit/',
  'test/cli/audit',
  'test/cli/installation/up.',
  'test/conformance/released-home.',
  'test/core/logs/',
  'test/core/system/',
  'test/faults/token-files.',
  'test/hsm/main.',
  'test/home/home-contents.',
  'test/store/',
  'test/token/crash.',
  'test/token/keys/files-fingerprint.',
  'test/token/softhsm.',
];

/** Whether a folder can hold the tests' files and allows executing them. */
export function isUsable(folder: string): boolean {
  const probe = join(folder, `keyspan-probe-${process.pid}`);
  try {
    writeFileSync(probe, '', { mode: 0o700 });
    try {
      accessSync(probe, constants.X_OK);
    } finally {
      rmSync(probe);
    }
    const { bavail, bsize } = statfsSync(folder);
    return bavail * bsize >= FREE_MIN_BYTES;
  } catch {
    return false;
  }
}

export const needsDisk = (path: string): boolean => DISK_TESTS.some((one) => path.includes(one));
