// The old HSMs are dead, and the operator does nothing but run the commands that are printed.
// In CI, stopped-stages.test.ts covers these commands, and missing-keys.slow.test.ts the loss.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { findCommand, RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

test('the printed commands lead through a disaster', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  const BACKUP = await rehearsal.run(`backup create --cluster ${old}`);
  const lost = await rehearsal.run('key create --key-store shop');
  for (const zone of ['a', 'b']) await rehearsal.run(`hsm kill ${zone} --cluster ${old}`);
  const runInNewShell = (command: string) =>
    rehearsal.shell(`unset CLUSTER NEW_CLUSTER STORE; ${command} 2>&1 || echo "exit code $?"`);

  const recovered = await rehearsal.runStages('recover', { CLUSTER: restored, BACKUP });
  await step('recover says that the backup lacks the key, and how to stop paying', async () => {
    expect(recovered).toMatchObject(saying(1, `${BACKUP} lacks the material`));
    const [, keys = '', clone] = /not recovered:\n([^]*)\n.* (\S+) is still being billed/.exec(
      recovered.output,
    )!;
    expect(keys).toMatch(new RegExp(`^  arn:\\S+/${lost}$`));
    const describe = (field: string) => () =>
      rehearsal.shell(`aws cloudhsmv2 describe-clusters --filters clusterIds=${clone} \
        --query 'Clusters[0].${field}' --output text`);
    await rehearsal.shell(findCommand(recovered.output, 'aws cloudhsmv2 delete-hsm'));
    await expect.poll(describe('Hsms[0].State'), { timeout: 60_000 }).toBe('None');
    await rehearsal.shell(findCommand(recovered.output, 'aws cloudhsmv2 delete-cluster'));
    expect(await describe('State')()).toMatch(/^(DELETE|None)/);
  });

  const refused = await runInNewShell(findCommand(recovered.output, `CLUSTER=${old}`));
  expect(refused).toMatch(/No: do not move[^]*exit code 1$/);
  expect(refused).not.toContain(findCommand(recovered.output, 'CLUSTER=').match(/cluster-\w+/)![0]);

  const denial = { action: 'kms:UpdateCustomKeyStore', error: 'AccessDeniedException' };
  await rehearsal.keyspan.fault(denial);
  const stopped = await runInNewShell(findCommand(refused, 'GIVE_UP_KEYS='));
  await step('the dead cluster is no way back, and is not told to add an HSM', async () => {
    expect(stopped).toMatch(/way back is CLOSED[^]*was not seen connected[^]*exit code 2$/);
    const back = await runInNewShell(
      findCommand(stopped, `CLUSTER=${restored} NEW_CLUSTER=${old}`),
    );
    expect(back).toContain('Its HSMs are all out of service.');
    expect(stopped + back).not.toContain('create-hsm');
  });

  await step('the command that ends the outage still gives up the key', async () => {
    expect(await runInNewShell(findCommand(stopped, `CLUSTER=${old}`))).not.toContain('exit code');
    expect(await rehearsal.findWorkingCluster()).toBe(restored);
  });
});
