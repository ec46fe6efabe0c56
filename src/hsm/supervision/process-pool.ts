import { spawn, type ChildProcess } from 'node:child_process';
import { HSM_FLAGS } from '../../core/node-flags.js';
import { packageFile } from '../../core/package-file.js';

/**
 * Prestarted HSM processes without a launch line. Starting Node and loading the code takes most of
 * an HSM's start, and runs while the daemon loads its own code.
 */
const waiting: ChildProcess[] = [];
/**
 * The module allocates and frees dozens of small objects for each operation. These settings make
 * glibc cache them instead of consolidating them at each large free. Caching 200 of each size would
 * save another microsecond of fifteen, but fragments the heap, which then grows for millions of
 * operations. Other C libraries ignore this.
 */
const ALLOCATOR = 'glibc.malloc.mxfast=0:glibc.malloc.tcache_count=40';
const FORWARDED = [
  'PATH',
  'HOME',
  'TMPDIR',
  'KEYSPAN_LOG_LEVEL',
  'KEYSPAN_HSM_MODULE',
  'KEYSPAN_PASSWORD_COST',
];

function start(): ChildProcess {
  const env = Object.fromEntries(FORWARDED.map((name) => [name, process.env[name]]));
  // the bundle of program.ts, from scripts/pack.mjs
  const program = packageFile('dist/hsm/program.cjs');
  return spawn(process.execPath, [...HSM_FLAGS, program], {
    // stdin: the launch line; 3: heartbeats
    stdio: ['pipe', 'pipe', 'inherit', 'pipe'],
    env: { ...env, GLIBC_TUNABLES: ALLOCATOR },
    cwd: '/',
  });
}

/** Starts processes in advance. */
export function warm(count: number): void {
  for (let made = 0; made < count; made += 1) {
    const child = start();
    // `takeProcess` ignores processes that failed to start
    child.once('error', () => undefined);
    waiting.push(child);
  }
}

/** A process that waits for its launch line. */
export function takeProcess(): ChildProcess {
  for (let child = waiting.shift(); child; child = waiting.shift()) {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) {
      return child;
    }
  }
  return start();
}

/** Ends the unused processes. */
export function dismiss(): void {
  for (const child of waiting.splice(0)) child.kill('SIGKILL');
}
