// Keyspan tries a deletion for a minute before it withdraws it.
// In CI, runbook-waits.test.ts covers the wait, and api-description.test.ts the message.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS } from '../../support/step.js';

test('retire stops at a dead HSM that has the only copy of a user', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, hsms } = await rehearsal.prepareRetirement();
  const [survivor, ...dead] = hsms;
  await rehearsal.shell(`configure-cli add-cluster --cluster-id ${old}`);
  await rehearsal.run(`hsm stop ${survivor}`);
  await rehearsal.shell(`CLOUDHSM_ROLE=admin CLOUDHSM_PIN="admin:$PASSWORD_OF_ADMIN" cloudhsm-cli \
    user create --cluster-id ${old} --username frank --role crypto-user --password password-1`);
  for (const id of dead) await rehearsal.run(`hsm kill ${id}`);
  await rehearsal.run(`hsm start ${survivor}`);

  const variables = { DELETE_CLUSTER: old, ACCEPT: dead.join(' '), POLL: '5' };
  const stopped = await rehearsal.runStages('retire', variables);
  expect(stopped).toMatchObject(saying(2, `${dead[0]} was not deleted, and is DEGRADED.`));
  expect(stopped.output).toMatch(/Keyspan withdrew .* AWS may delete .* lack these users.*frank/);
  expect(stopped.requests.filter((action) => action.startsWith('delete-'))).toEqual(['delete-hsm']);
  expect(await rehearsal.listHsms(old)).toEqual(hsms);
});
