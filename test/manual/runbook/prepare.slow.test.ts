// In CI, key-store-runbook.slow.test.ts runs this stage in the tutorial.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { findCommand, RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const CHANGES_STORE = /(connect|update)-custom-key-store/;

const readSummary = (output: string) => {
  const [, proved = '', untested = ''] =
    /has proved:([^]*)Not proved:([^]*)Have at hand/.exec(output) ?? expect.unreachable(output);
  return { proved, untested };
};

test('prepare tries the first half of a move, and claims only that', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  await rehearsal.run('key create --key-store shop --alias late');

  await step('it copies a key, and its command causes a backup', async () => {
    const { code, output, requests } = await rehearsal.runStages('prepare');
    expect(code, output).toBe(0);
    expect(requests.join()).not.toMatch(CHANGES_STORE);
    expect(readSummary(output).proved).toMatch(/key replicate[^]*way back/);
    expect(output.match(/PASSWORD_OF_ADMIN has characters/g)).toHaveLength(1);
    const listBackups = async () => (await rehearsal.run('backup list')).split(restored).length;
    const before = await listBackups();
    await rehearsal.shell(findCommand(output, 'aws'));
    await expect.poll(listBackups).toBe(before + 1);
  });

  await step('a second run names what it could not try', async () => {
    const denial = { action: 'ec2:DescribeSubnets', error: 'UnauthorizedOperation' };
    await rehearsal.keyspan.fault(denial);
    await rehearsal.run(`hsm kill b --cluster ${old}`);
    const { output } = await rehearsal.runStages('prepare');
    const { proved, untested } = readSummary(output);
    for (const subject of ['key replicate', 'subnets', 'way back']) {
      expect(proved).not.toContain(subject);
      expect(untested).toContain(subject);
    }
    expect(output).not.toContain('No backup');
    expect(await rehearsal.findWorkingCluster()).toBe(old);
  });

  await step('it leaves a store alone that a killed move has disconnected', async () => {
    await rehearsal.runStages('move', {}, (requests, { pid }) => {
      if (requests.at(-2) === 'disconnect-custom-key-store') process.kill(-Number(pid), 'SIGKILL');
    });
    const outcome = await rehearsal.runStages('prepare');
    expect(outcome).toMatchObject(saying(0, 'None of its keys works until the stage move'));
    expect(outcome.requests.join()).not.toMatch(CHANGES_STORE);
  });

  await step('after the move, it changes nothing', async () => {
    expect((await rehearsal.runStages('move')).output).not.toContain('Copied');
    expect(await rehearsal.runStages('prepare')).toMatchObject(saying(0, 'already uses'));
    await rehearsal.run('call GenerateDataKey {"KeyId":"alias/late","KeySpec":"AES_256"}');
  });
});
