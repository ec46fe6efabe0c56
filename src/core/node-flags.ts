/**
 * Flags for Node.js in the processes that Keyspan starts. Parallel garbage collection of young
 * objects costs a tenth of the daemon's time when all cores are busy: its threads wait for each
 * other.
 */
const COMMON_FLAGS: readonly string[] = ['--no-parallel-scavenge'];

/**
 * Sizes in MiB. The daemon keeps what it reads of thousands of keys at its start: an old space that
 * has room for it from the beginning is not collected again and again while it fills. The space for
 * young objects is fixed: left alone it doubles under load, without a gain.
 */
export const DAEMON_FLAGS: readonly string[] = [
  ...COMMON_FLAGS,
  '--min-semi-space-size=8',
  '--max-semi-space-size=8',
  '--initial-old-space-size=64',
];

/** An HSM process keeps next to nothing between operations; a smaller space slows its start. */
export const HSM_FLAGS: readonly string[] = [
  ...COMMON_FLAGS,
  '--min-semi-space-size=4',
  '--max-semi-space-size=4',
];

/**
 * Begins the programs that start with these flags (scripts/pack.mjs). The heap has its sizes by
 * then. Up to Node.js 22, V8 takes Node's own modules in their compiled form only while the flags
 * that make up its version tag have their defaults; compiling them was an eighth of an HSM's start.
 * Those versions still offer the binding of `node:v8`, which itself would compile 25 of them.
 */
export const PROLOGUE = `{
  const { noDeprecation } = process;
  let v8;
  try {
    process.noDeprecation = true;
    v8 = process.binding('v8');
  } catch {
    v8 = require('node:v8');
  }
  if (!noDeprecation) delete process.noDeprecation;
  for (const flag of ['min-semi-space-size', 'max-semi-space-size', 'initial-old-space-size']) {
    v8.setFlagsFromString('--' + flag + '=0');
  }
}`;

/** Threads have heaps of their own. Their young space is three times the size of such a flag. */
export const DAEMON_THREAD_LIMITS = { maxYoungGenerationSizeMb: 24 } as const;
export const HSM_THREAD_LIMITS = { maxYoungGenerationSizeMb: 12 } as const;
