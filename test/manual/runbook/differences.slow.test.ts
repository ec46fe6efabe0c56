// The new cluster is a copy of the past, and the old one may offer no way back.
// In CI, compare-clusters.slow.test.ts and missing-keys.slow.test.ts cover what a cluster lacks.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findCommand, RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const LOGIN = '--admin-password-file PASSWORD';

const readDifferences = (output: string): string =>
  /^What differs.*\n([^]*?)^Passwords/m.exec(output)?.[1] ?? expect.unreachable(output);

/** Makes the script's `key replicate` fail. */
function breakCopies(rehearsal: RunbookRehearsal, how: 'once' | 'always'): void {
  const shim = `#!/bin/bash
    if [[ $* == 'key replicate '* && -e failing ]]; then
      [[ $(< failing) == always ]] || rm failing
      echo '{"error_code": 1, "data": "Internal Error"}'
      exit 1
    fi
    PATH=\${PATH#*:} exec cloudhsm-cli "$@"`;
  writeFileSync(join(rehearsal.folder, 'cloudhsm-cli'), shim, { mode: 0o700 });
  writeFileSync(join(rehearsal.folder, 'failing'), how);
}

test('prepare, move and gate list what has changed since the backup', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const run = (line: string) => rehearsal.run(line);
  const { old, restored } = await rehearsal.prepareMove();
  const addUser = (words: string) => run(`user create ${words} ${LOGIN} --password-file PASSWORD`);
  const deleted = await run('key create --key-store shop');

  await step('a copy that fails is no reason to give up a key', async () => {
    breakCopies(rehearsal, 'always');
    const outcome = await rehearsal.runStages('prepare');
    expect(outcome).toMatchObject(saying(1, `${old} still has it`));
    expect(outcome.output).not.toContain('GIVE_UP_KEYS');
  });

  await step('nor is an old cluster whose keys were not listed', async () => {
    const NEW_PASSWORD_OF_ADMIN = rehearsal.env['PASSWORD_OF_ADMIN'];
    const outcome = await rehearsal.runStages('prepare', {
      PASSWORD_OF_ADMIN: '',
      NEW_PASSWORD_OF_ADMIN,
    });
    expect(outcome).toMatchObject(saying(1, `Not checked: whether ${old} still has`));
    expect(outcome.output).not.toContain('GIVE_UP_KEYS');
  });

  await step('a refused move says how to connect a store that it found disconnected', async () => {
    await run('key-store disconnect shop');
    const { output } = await rehearsal.runStages('move');
    await rehearsal.shell(findCommand(output, 'aws kms connect'));
    await expect.poll(() => rehearsal.findWorkingCluster()).toBe(old);
  });

  await step('a copy is tried twice', async () => {
    breakCopies(rehearsal, 'once');
    expect(await rehearsal.runStages('prepare')).toMatchObject(saying(0, 'Copied the key'));
  });

  await addUser(`leaver --role admin --cluster ${restored}`);
  await addUser(`app --cluster ${old}`);
  await run(`key delete ${deleted} --days 7`);
  await run('clock advance 8d');
  await rehearsal.shell(`CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=app:$PASSWORD_OF_ADMIN \
    cloudhsm-cli key generate-symmetric aes --label invoices --key-length-bytes 32 \
    --cluster-id ${old}`);
  breakCopies(rehearsal, 'always');

  const prepared = readDifferences((await rehearsal.runStages('prepare')).output);
  await step('prepare names each change', () => {
    expect(prepared).toMatch(/^Only in the new cluster: the admin leaver\.\n.*take over kmsuser/m);
    expect(prepared).toMatch(/^Only in the old cluster: the key 0x\w+ "invoices"\.$/m);
    expect(prepared).toMatch(new RegExp(`^Left over in the new cluster: .*key/${deleted}`, 'm'));
  });

  await step('move and gate agree, and clients are not sent away from their keys', async () => {
    const moved = await rehearsal.runStages('move');
    expect(moved).toMatchObject(saying(0, `${restored} lacks these`));
    expect(readDifferences(moved.output)).toBe(prepared);
    expect(readDifferences((await rehearsal.runStages('gate')).output)).toBe(prepared);
  });

  await step('a quorum is listed, and so is an admin whom it keeps from being copied', async () => {
    const passwords = { PASSWORD_OF_CAROL: 'carol-signs', PASSWORD_OF_DAVE: 'dave-signs' };
    await rehearsal.runStages('admins', { ADMINS: 'carol dave', ...passwords });
    const differences = readDifferences((await rehearsal.runStages('gate')).output);
    expect(differences).toContain('Only in the old cluster: the admin carol.');
    expect(differences).toContain('the service user is 2 in the old cluster, and 1 in the new one');
  });
});

test('a replacement says what is in its way, and can be called off', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const ec2 = (words: string) => rehearsal.shell(`aws ec2 ${words} --output text`);
  const vpc = await ec2('create-vpc --cidr-block 10.42.0.0/16 --query Vpc.VpcId');
  const subnets = [];
  for (const [at, zone] of ['a', 'b', 'c'].entries()) {
    const place = `--availability-zone us-east-1${zone} --cidr-block 10.42.${at}.0/24`;
    subnets.push(await ec2(`create-subnet --vpc-id ${vpc} ${place} --query Subnet.SubnetId`));
  }
  const inSubnets = `--subnet ${subnets.join(' --subnet ')}`;
  const CLUSTER = await rehearsal.run(`cluster create --initialize ${LOGIN} ${inSubnets}`);
  const STORE = await rehearsal.run(`key-store create shop --cluster ${CLUSTER} ${LOGIN}`);
  await rehearsal.run('key create --key-store shop --alias orders');
  const BACKUP = await rehearsal.run(`backup create --cluster ${CLUSTER}`);
  Object.assign(rehearsal.env, { CLUSTER, STORE, BACKUP, SUBNETS: subnets.slice(0, 2).join(' ') });
  await rehearsal.runStages('restore');
  const restored = rehearsal.read(`replacement-of-${CLUSTER}`);

  const repeated = await rehearsal.runStages('restore');
  await step('a repeated restore counts its HSMs once', () => {
    expect(repeated).toMatchObject(saying(0, `${restored} already has 2 of the 2 HSMs`));
  });

  await step('a missing HSM stops a move, and its advice works', async () => {
    await rehearsal.run(`hsm remove b --cluster ${restored}`);
    const refused = await rehearsal.runStages('move');
    expect(refused).toMatchObject(saying(2, `checking whether KMS could connect to ${restored}`));
    await rehearsal.shell(findCommand(refused.output, 'aws'));
  });

  await step('a deleted subnet closes the way back, although EC2 is throttled', async () => {
    await ec2(`delete-subnet --subnet-id ${subnets[2]}`);
    await rehearsal.keyspan.fault({ action: 'ec2:DescribeSubnets', error: 'RequestLimitExceeded' });
    const { code, output } = await rehearsal.runStages('prepare', { AWS_MAX_ATTEMPTS: '1' });
    expect(code, output).toBe(0);
    expect(output).toMatch(new RegExp(`way back is CLOSED.*\n${subnets[2]} is deleted`));
    expect(output).not.toContain('Not checked');
  });

  await step('with one HSM, prepare says how to turn the availability check on again', async () => {
    await rehearsal.run(`hsm remove b --cluster ${CLUSTER}`);
    const { output } = await rehearsal.runStages('prepare');
    const readConfiguration = () =>
      rehearsal.shell('cat "$KEYSPAN_CLOUDHSM_PREFIX"/etc/cloudhsm-cli.cfg');
    const isOff = /"disable_key_availability_check": *true/;
    expect(await readConfiguration()).toMatch(isOff);
    await rehearsal.shell(findCommand(output, 'aws'));
    await rehearsal.shell(findCommand(output, 'configure-cli'));
    expect(await readConfiguration()).not.toMatch(isOff);
  });

  await step('a password that only the new cluster refuses', async () => {
    await rehearsal.shell('echo changed-since > changed');
    const change = `--password-file ${join(rehearsal.folder, 'changed')} --cluster ${CLUSTER}`;
    await rehearsal.run(`user change-password admin ${change} ${LOGIN}`);
    const outcome = await rehearsal.runStages('prepare', { PASSWORD_OF_ADMIN: 'changed-since' });
    expect(outcome).toMatchObject(saying(2, 'export NEW_PASSWORD_OF_ADMIN'));
  });

  await step("restore's advice deletes the new cluster", async () => {
    const command = findCommand(repeated.output, 'CLUSTER=');
    const printed = await rehearsal.shell(
      `DELETE_CLUSTER=${restored} NEW_PASSWORD_OF_ADMIN=changed-since ${command}`,
    );
    expect(printed).toContain(`${restored} is deleted`);
    expect(await rehearsal.findWorkingCluster()).toBe(CLUSTER);
  });
});
