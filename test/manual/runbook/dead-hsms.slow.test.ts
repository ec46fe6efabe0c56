// Retiring a cluster of three HSMs, of which only one has survived.
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS } from '../../support/step.js';

test.each([0, 1, 2])('retire deletes the survivor at position %i last', MANY_STEPS, async (at) => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored, hsms } = await rehearsal.prepareRetirement();
  const dead = hsms.toSpliced(at, 1);
  for (const id of dead) await rehearsal.run(`hsm kill ${id}`);

  const retired = await rehearsal.runStages('retire', {
    DELETE_CLUSTER: old,
    ACCEPT: dead.join(' '),
  });
  expect(retired).toMatchObject(saying(0, `${old} is deleted`));
  expect(retired.output.match(/(?<=^Deleting )hsm-\w+/gm)).toEqual([...dead, hsms[at]]);
  expect(await rehearsal.findWorkingCluster()).toBe(restored);
});
