/**
 * Node.js flags for the processes that Keyspan starts. Parallel collection of the young generation
 * is disabled because its threads wait for each other, which costs a tenth of the daemon's time
 * when all cores are busy.
 */
const COMMON_FLAGS: readonly string[] = ['--no-parallel-scavenge'];

/**
 * Heap sizes in MiB. On startup the daemon loads and keeps data about thousands of keys, so the old
 * space starts large enough to avoid repeated collections while it fills. The young generation has
 * a fixed size, because it would otherwise double under load with no benefit.
 */
export const DAEMON_FLAGS: readonly string[] = [
  ...COMMON_FLAGS,
  '--min-semi-space-size=8',
  '--max-semi-space-size=8',
  '--initial-old-space-size=64',
];

/**
 * An HSM process retains almost nothing between operations, but an even smaller young generation
 * would slow its startup.
 */
export const HSM_FLAGS: readonly string[] = [
  ...COMMON_FLAGS,
  '--min-semi-space-size=4',
  '--max-semi-space-size=4',
];

/**
 * Code prepended to the programs that run with these flags (scripts/build/pack.mjs). It resets the
 * flags, which is safe because the heap has already been sized. V8 uses Node's precompiled built-in
 * modules only while the flags in its version tag have their default values, and compiling those
 * modules slows down every start.
 */
export const PROLOGUE = `
for (const flag of ['min-semi-space-size', 'max-semi-space-size', 'initial-old-space-size']) {
  require('node:v8').setFlagsFromString('--' + flag + '=0');
}`;

/**
 * Each thread has a separate heap. The young generation is three times the semi-space size that the
 * flags above set.
 */
export const DAEMON_THREAD_LIMITS = { maxYoungGenerationSizeMb: 24 } as const;
export const HSM_THREAD_LIMITS = { maxYoungGenerationSizeMb: 12 } as const;
