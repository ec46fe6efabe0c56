import { expect, test } from 'vitest';
import { ProgressWatch } from '../../../src/cluster/supervision/progress-watch.js';
import { LIMITS } from '../../../src/core/limits.js';

const { hsm_step_timeout_ms: STEP_MS, hsm_progress_sample_ms: SAMPLE_MS } = LIMITS;
const FILES = 200_000;
const TOKEN_MS = FILES * LIMITS.hsm_work_per_file_ms;

test.each([
  ['spins', FILES, () => 7, 0],
  ['reads and then spins', FILES, (now) => Math.min(now, 90_000), 90_000],
  ['reads an empty token forever', 0, (now) => now, STEP_MS - SAMPLE_MS],
  ['reads a large token forever', FILES, (now) => now, STEP_MS + TOKEN_MS - SAMPLE_MS],
  ['cannot be observed, with an empty token', 0, () => undefined, 0],
  ['cannot be observed, with a large token', FILES, () => undefined, TOKEN_MS - SAMPLE_MS],
] satisfies [string, number, (now: number) => number | undefined, number][])(
  'the last progress of an HSM that %s',
  (_, files, readsAt, expected) => {
    let [now, last] = [0, 0];
    const watch = new ProgressWatch({ countReads: () => readsAt(now), countFiles: () => files }, 0);
    for (; now < 2 * TOKEN_MS; now += SAMPLE_MS / 2) if (watch.hasAdvanced(now)) last = now;
    expect(last).toBe(expected);
  },
);
