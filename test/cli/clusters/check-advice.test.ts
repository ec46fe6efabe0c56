import { expect, test } from 'vitest';
import { advise } from '../../../src/cli/clusters/check-advice.js';

const COUNTS = { missing: 0, damaged: 0, superseded: 0, ahead: 0, conflicting: 0, unknown: 0 };
const active = { id: 'hsm-a', state: 'ACTIVE', answered: true, toDiscard: 0, ...COUNTS };
const stopped = { ...active, id: 'hsm-b', state: 'STOPPED', answered: false };
const REPAIR = 'keyspan cluster check --repair';
const START = 'keyspan hsm start hsm-b';

test.each([
  ['a stopped HSM', [active, stopped], false, [START]],
  ['a stopped HSM, after a repair', [active, stopped], true, [START]],
  ['a missing key', [{ ...active, missing: 1 }], false, [REPAIR]],
  ['a missing key, after a repair', [{ ...active, missing: 1 }], true, ['keyspan logs']],
  ['both, after a repair', [{ ...active, missing: 1 }, stopped], true, [START, REPAIR]],
  ['both', [{ ...active, missing: 1 }, stopped], false, [START, REPAIR]],
])('the advice for %s', (_what, hsms, repair, commands) => {
  const lines = advise({ scarce: 1, buried: 0, lost: 0, hsms }, { repair });
  expect(lines).toEqual(commands.map((command) => expect.stringContaining(command)));
});
