// What `keyspan/testing` and the kits tell the daemon about the tests that are running.
import { LIMITS } from '../../core/limits.js';
import { int, object, text } from '../schema.js';

const id = int({ min: 1 });
const pid = int({ min: 0 });

export const TEST_ACTIONS = {
  /** `pid` is the process that runs the test, and `owner` the one that will end it */
  TestBegin: object({ name: text({ min: 0, max: LIMITS.test_name_max_chars }), pid, owner: pid }),
  /** asks to be the only process whose tests run, until this test ends */
  TestClaim: object({ id }),
  /** what this account is refused concerns no other test */
  TestAccount: object({ id, account: text({ max: 12 }) }),
  TestRefusals: object({ id }),
  TestEnd: object({ id }),
};

/** The caller must ask again. */
export interface Waiting {
  /** the name of a test that is in the way */
  readonly waitsFor: string;
}

export interface TestResults {
  TestBegin: Waiting | { readonly id: number };
  /** `othersWait`: tests of other processes are half done, and wait for their own claims */
  TestClaim: Waiting | { readonly othersWait: boolean };
  TestAccount: Record<string, never>;
  TestRefusals: {
    /** the audit records of the last requests that failed, as JSON */
    readonly records: readonly string[];
    /** how many failed before those */
    readonly omitted: number;
    /** the other processes that have run tests in the meantime */
    readonly otherPids: readonly number[];
  };
  TestEnd: Record<string, never>;
}
