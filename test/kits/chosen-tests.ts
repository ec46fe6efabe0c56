import { announceTests } from '../../src/home/run-state/chosen-tests.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** The variable by which a drill would ask a kit for only these tests. */
export const choose = (...tests: string[]): Record<string, string> =>
  announceTests(temporaryDirectory(), tests);
