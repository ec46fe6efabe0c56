// Generates shell scripts that run `keyspan up` several times on the default home.
import * as fc from 'fast-check';
import { createAlias, KMS, PRINT_ALIASES, writeMain } from './generated-scripts.js';

const PLAIN_UP = 'keyspan up';
/** A restart can apply each of these settings. */
const OTHER_UPS = [
  'keyspan up --enforce',
  'keyspan up --metrics 0',
  'keyspan up --auth any',
  'KEYSPAN_GRANT_DELAY_MS=5 keyspan up',
];
const DOWN = 'keyspan down';
const DELETE = 'keyspan down --delete --yes';
const LEAVE_RUNNING = 'true';

const PRINT_SETTINGS = `keyspan status --json | jq -c '[(.cluster.hsms | length),
  .endpoints.metrics != null, (.settings | .enforce == true, .auth, .grantDelayMs)]'`;

const start = fc.record({
  up: fc.oneof(fc.constant(PLAIN_UP), fc.constantFrom(...OTHER_UPS)),
  hsms: fc.constantFrom(1, 2),
  end: fc.constantFrom(DOWN, DOWN, DELETE, LEAVE_RUNNING),
});

const restarts = fc.record({
  starts: fc.array(start, { minLength: 2, maxLength: 3 }),
  exitCode: fc.constantFrom(0, 0, 0, 3),
});
type Restarts = typeof restarts extends fc.Arbitrary<infer T> ? T : never;

export const sampleRestarts = (count: number, seed: number): Promise<Restarts[]> =>
  fc.sample(restarts, { numRuns: count, seed, unbiased: true });

/** @returns the command, which prints the settings and the keys of each start */
export function writeRestarts({ starts, exitCode }: Restarts, folder: string): string[] {
  const steps = starts.flatMap(({ up, hsms, end }, at) => [
    `${up} -d --port 0 --hsms ${hsms} >&2`,
    'eval "$(keyspan env)"',
    createAlias(`start-${at}`),
    PRINT_ALIASES,
    PRINT_SETTINGS,
    `${end} >&2`,
  ]);
  return writeMain([KMS, `trap '${DELETE} >&2' EXIT`, ...steps, `exit ${exitCode}`], folder);
}
