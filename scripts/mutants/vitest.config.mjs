// Runs one group's tests on the mutated source. The main configuration would load the build.
import { BaseSequencer } from 'vitest/node';
import { resetEnvironment } from '../../test/support/runner/environment.js';
import { keepThread } from './kept-thread.mjs';

resetEnvironment(process.env);
const { files: mutatedFiles, tests } = JSON.parse(process.env.TESTS_MUTANT_GROUP);

/** The file that killed the last mutant is likely to kill its neighbour. */
class LastKillerFirst extends BaseSequencer {
  async sort(files) {
    const rank = ({ moduleId }) => {
      const at = tests.findIndex((test) => moduleId.endsWith(test));
      return this.ctx.cache.getFileTestResults(`:${tests[at]}`)?.failed ? -1 : at;
    };
    return files.toSorted((a, b) => rank(a) - rank(b));
  }
}

export default {
  plugins: process.env.TESTS_NEW_THREADS ? [] : [keepThread(mutatedFiles)],
  cacheDir: '.vite',
  test: {
    include: tests,
    setupFiles: ['scripts/mutants/setup.mjs'],
    sequence: { sequencer: LastKillerFirst },
    env: { KEYSPAN_PASSWORD_COST: '4' },
    isolate: false,
    strictTags: false,
    reporters: [{}],
    // StrykerJS reports its own timeout as such, but would count these as kills
    testTimeout: 0,
    hookTimeout: 0,
    expect: { poll: { timeout: 40_000 } },
  },
};
