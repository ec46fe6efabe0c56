import { createHash } from 'node:crypto';
import { expect, onTestFailed, TestRunner } from 'vitest';
import { Dice, fuzzSeed } from './mutation.js';

/**
 * Dice for the moments at which the current test kills a process. They depend only on the seed and
 * the test's title, so the test gets the same moments when it runs alone. A failure says how.
 */
export function killDice(): Dice {
  const { name, file } = TestRunner.getCurrentTest() ?? expect.unreachable('not in a test');
  const seed = fuzzSeed();
  onTestFailed(({ task }) => {
    const replay = `FUZZ_SEED=${seed} ./scripts/test ${file.name}`;
    for (const error of task.result?.errors ?? []) {
      error.message += `\nTo kill at the same moments again: ${replay}`;
    }
  });
  return new Dice(createHash('sha256').update(`${seed} ${name}`).digest().readUInt32BE());
}
