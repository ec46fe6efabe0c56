import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';

/** Simulates full disks and read-only directories, as far as this machine allows. */
const isRoot = userInfo().uid === 0;

function run(program: string, ...words: string[]): boolean {
  try {
    execFileSync(program, words, { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Makes everything under a directory read-only until the result is disposed of. */
export function readOnly(directory: string): Disposable & { readonly how: string } {
  const ways = isRoot
    ? [
        // file permissions do not apply to root
        { how: 'chattr', set: ['chattr', '-R', '+i'], unset: ['chattr', '-R', '-i'] },
        { how: 'bind', set: undefined, unset: ['umount'] },
      ]
    : [{ how: 'chmod', set: ['chmod', '-R', 'a-w'], unset: ['chmod', '-R', 'u+w'] }];
  for (const { how, set, unset } of ways) {
    const [program = '', ...words] = set ?? [];
    const done = set ? run(program, ...words, directory) : bindReadOnly(directory);
    const [undo = '', ...rest] = unset;
    if (done) return { how, [Symbol.dispose]: () => void run(undo, ...rest, directory) };
    run(undo, ...rest, directory);
  }
  throw new Error('no way to make a directory read-only: neither chattr nor mount is allowed');
}

const bindReadOnly = (directory: string): boolean =>
  run('mount', '--bind', directory, directory) && run('mount', '-o', 'remount,ro,bind', directory);

/** A small disk mounted on a directory, or a limit on what one process may write. */
export interface SmallDisk extends Disposable {
  readonly how: string;
  /** Makes all further writes by that process fail. */
  fill(pid: number): void;
  free(pid: number): void;
}

/**
 * Moves the directory's contents to a small disk. Nothing may use the directory during the move.
 */
export function smallDisk(directory: string, sizeKib: number): SmallDisk {
  const aside = mkdtempSync(join(tmpdir(), 'keyspan-disk-'));
  cpSync(directory, aside, { recursive: true, preserveTimestamps: true });
  const { mode } = statSync(directory);
  const options = `size=${sizeKib}k,mode=0700`;
  const mounted = isRoot && run('mount', '-t', 'tmpfs', '-o', options, 'tmpfs', directory);
  if (mounted) {
    cpSync(aside, directory, { recursive: true, preserveTimestamps: true });
    chmodSync(directory, mode & 0o777);
  }
  rmSync(aside, { recursive: true });
  return mounted ? mountedDisk(directory) : BOUNDED;
}

function mountedDisk(directory: string): SmallDisk {
  const filler = join(directory, 'filler');
  return {
    how: 'tmpfs',
    fill: () => {
      // fill the disk to the last byte
      for (const size of [1 << 16, 1 << 12, 1]) {
        try {
          for (;;) writeFileSync(filler, Buffer.alloc(size), { flag: 'a' });
        } catch {
          // no more pieces of this size fit
        }
      }
    },
    free: () => rmSync(filler, { force: true }),
    [Symbol.dispose]: () => {
      const left = readdirSync(directory);
      const aside = mkdtempSync(join(tmpdir(), 'keyspan-disk-'));
      rmSync(filler, { force: true });
      if (left.length > 0) cpSync(directory, aside, { recursive: true, preserveTimestamps: true });
      run('umount', '-l', directory);
      cpSync(aside, directory, { recursive: true, preserveTimestamps: true });
      rmSync(aside, { recursive: true });
    },
  };
}

/**
 * The fallback where mounting is not allowed: RLIMIT_FSIZE, which needs no privileges for one's own
 * processes.
 */
const BOUNDED: SmallDisk = {
  how: 'RLIMIT_FSIZE',
  fill: (pid) => {
    if (!bound(pid, '0')) throw new Error('no way to fill a disk: mount and prlimit are forbidden');
  },
  // ignore failure: if the process has exited, its limit is gone too
  free: (pid) => void bound(pid, 'unlimited'),
  [Symbol.dispose]: () => undefined,
};

function bound(pid: number, bytes: string): boolean {
  return run('prlimit', '--pid', String(pid), `--fsize=${bytes}:unlimited`);
}
