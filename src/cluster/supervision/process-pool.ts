import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { HSM_FLAGS } from '../../core/processes/node-flags.js';
import { packageFile } from '../../core/package-file.js';
import { findCacheInUse } from '../../core/pkcs11-libraries/module-profile.js';
import { ownNode } from '../../core/processes/distribution.js';

/**
 * Prestarted HSM processes that have not received a launch line yet. Starting Node and loading the
 * code is most of an HSM's startup time, so it overlaps with the daemon loading its own code.
 */
const waiting: ChildProcess[] = [];
/**
 * The PKCS #11 module allocates and frees dozens of small objects per operation. These settings
 * make glibc cache them instead of consolidating them on every large free. Caching 200 of each size
 * would save another microsecond out of fifteen, but it fragments the heap, which then keeps
 * growing for millions of operations.
 */
const SMALL_BLOCKS = 'glibc.malloc.mxfast=0:glibc.malloc.tcache_count=40';
/**
 * Returns blocks over 4 MiB to the system when they are freed. By default, glibc raises both
 * thresholds after the first such block, and each thread that hashes a password then keeps scrypt's
 * 16 MiB for good.
 */
const LARGE_BLOCKS = 'glibc.malloc.mmap_threshold=4194304:glibc.malloc.trim_threshold=8388608';
/** Other C libraries ignore these settings. */
const ALLOCATOR = `${SMALL_BLOCKS}:${LARGE_BLOCKS}`;
const FORWARDED = [
  'PATH',
  'HOME',
  'TMPDIR',
  'XDG_CACHE_HOME',
  'KEYSPAN_LOG_LEVEL',
  'KEYSPAN_HSM_MODULE',
  'KEYSPAN_PASSWORD_COST',
  'KEYSPAN_TIMEOUT_FACTOR',
];

function start(): ChildProcess {
  const env = Object.fromEntries(FORWARDED.map((name) => [name, process.env[name]]));
  // the bundle of program.ts, from scripts/build/pack.mjs
  const program = packageFile('dist/hsm/program.cjs');
  return spawn(ownNode(), [...HSM_FLAGS, program], {
    // stdin carries the launch line, and descriptor 3 the heartbeats
    stdio: ['pipe', 'pipe', 'inherit', 'pipe'],
    env: { ...env, GLIBC_TUNABLES: ALLOCATOR, LD_LIBRARY_PATH: findCacheInUse()?.dependencies },
    cwd: '/',
  });
}

/** Starts processes in advance. */
export function warm(count: number): void {
  for (let started = 0; started < count; started += 1) {
    const child = start();
    // `takeProcess` ignores processes that failed to start
    child.once('error', () => undefined);
    waiting.push(child);
  }
}

/** Returns a process that is waiting for its launch line. */
export function takeProcess(): ChildProcess {
  for (let child = waiting.shift(); child; child = waiting.shift()) {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) {
      return child;
    }
  }
  return start();
}

/** Kills the unused processes, and resolves when they have ended. */
export async function dismiss(): Promise<void> {
  const killed = waiting.splice(0).filter((child) => child.kill('SIGKILL'));
  await Promise.allSettled(killed.map((child) => once(child, 'exit')));
}
