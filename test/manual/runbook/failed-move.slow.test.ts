// In CI, key-store-runbook.slow.test.ts covers a move that fails.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { signalUnlessGone } from '../../../src/core/processes/process-identity.js';
import { RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const DISCONNECT = 'disconnect-custom-key-store';

test('a move checks the network, and returns after a failure', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const ec2 = (words: string) => rehearsal.shell(`aws ec2 ${words} --output text`);
  const vpc = await ec2('create-vpc --cidr-block 10.42.0.0/16 --query Vpc.VpcId');
  const subnets = await Promise.all(
    ['a', 'b', 'c'].map((zone, at) =>
      ec2(
        `create-subnet --vpc-id ${vpc} --availability-zone us-east-1${zone} ` +
          `--cidr-block 10.42.${at}.0/24 --query Subnet.SubnetId`,
      ),
    ),
  );
  const { old, restored } = await rehearsal.prepareMove(`--subnet ${subnets.join(' --subnet ')}`);
  const group = await rehearsal.shell(
    `aws cloudhsmv2 describe-clusters --filters clusterIds=${restored} ` +
      "--query 'Clusters[0].SecurityGroup' --output text",
  );

  await step('a missing rule stops it before the outage, and its advice works', async () => {
    await ec2(
      `revoke-security-group-ingress --group-id ${group} ` +
        `--protocol tcp --port 2223-2225 --source-group ${group}`,
    );
    const refused = await rehearsal.runStages('move');
    expect(refused).toMatchObject(saying(2, 'lacks its own ingress rule'));
    expect(refused.requests).not.toContain(DISCONNECT);
    await rehearsal.shell(/^ {2}aws ec2 .*\n.*/m.exec(refused.output)?.[0] ?? 'false');
  });

  await step('so does a deleted subnet', async () => {
    await ec2(`delete-subnet --subnet-id ${subnets[2]}`);
    const refused = await rehearsal.runStages('move');
    expect(refused).toMatchObject(saying(2, `${subnets[2]} is deleted`));
    expect(refused.requests).not.toContain(DISCONNECT);
  });

  await step('without permission to look, it fails to connect, and returns', async () => {
    const denial = { action: 'ec2:DescribeSubnets', error: 'UnauthorizedOperation', times: 9 };
    await rehearsal.keyspan.fault(denial);
    let pressing: NodeJS.Timeout | undefined;
    const { code, output } = await rehearsal.runStages('move', {}, (requests, { pid }) => {
      // the operator presses Ctrl-C throughout the return
      if (!/update-custom.* describe-clusters/.test(requests.join(' '))) return;
      pressing ??= setInterval(() => signalUnlessGone(-Number(pid), 'SIGINT'), 100);
    });
    clearInterval(pressing);
    expect(output).toMatch(/Not checked: the subnets[^]*SUBNET_NOT_FOUND[^]*Returning/);
    expect([code, await rehearsal.findWorkingCluster()]).toEqual([2, old]);
  });

  await step("without the old cluster's password, it prints the way back", async () => {
    const passwords = {
      PASSWORD_OF_ADMIN: '',
      NEW_PASSWORD_OF_ADMIN: rehearsal.env['PASSWORD_OF_ADMIN'],
    };
    const stuck = await rehearsal.runStages('move', passwords);
    expect(stuck).toMatchObject(saying(2, `CLUSTER=${restored} NEW_CLUSTER=${old}`));
  });

  await step('a later run does not return by itself, but its advice does', async () => {
    const { output, requests } = await rehearsal.runStages('move');
    expect(output).toContain('may have been in use');
    expect(requests).not.toContain('update-custom-key-store');
    // the new cluster's HSMs are listed as active, but do not answer the CLI
    const fault = `fault add --cluster ${restored} --operation user-list --error CKR_DEVICE_ERROR`;
    for (const zone of ['a', 'b']) await rehearsal.run(`${fault} --times 100 --hsm ${zone}`);
    await rehearsal.shell(output.trim().split('\n').at(-1) ?? 'false');
    expect(await rehearsal.findWorkingCluster()).toBe(old);
  });
});
