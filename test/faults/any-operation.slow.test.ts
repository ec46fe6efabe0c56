// A fault for any operation of an HSM waits for a client, however busy the daemon is.
// @module-tag jq
import { expect, test } from 'vitest';
import { ENCRYPT, runScript } from '../support/aws/role-project.js';
import { MANY_STEPS } from '../support/step.js';

const COUNTS = `keyspan fault list --json | jq -c 'map(.fired > 0)'`;

test("the daemon's own work does not use up a fault for any operation", MANY_STEPS, async () => {
  const script = `keyspan fault add --hsm a --delay 1 > /dev/null
    keyspan fault add --hsm a --operation info --delay 1 > /dev/null
    keyspan status > /dev/null
    until [ "$(keyspan fault list --json | jq '.[1].fired')" = 1 ]; do sleep 0.2; done
    ${COUNTS}
    ${ENCRYPT} > /dev/null
    ${COUNTS}`;
  const seed = { keys: [{ aliases: ['app'] }] };
  const { stdout, stderr } = await runScript('run --faults', seed, script);
  expect(stdout, stderr).toBe('[false,true]\n[true,true]\n');
});
