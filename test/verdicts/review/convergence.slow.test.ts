// @module-tag aws-cli
// @module-tag jq
// Two histories of convergence.test.ts, with a daemon and the real clients.
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { sh } from '../../../src/core/text/shell-words.js';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { PASSWORD, toScript } from '../../support/review/remedy-script.js';
import { ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { MANY_STEPS, step } from '../../support/step.js';

const CHANGES = /create-hsm|delete-hsm|hsm start|change-password|(?<=\.sh'? )recover$/;

/**
 * Follows the faults' steps up to the first that changes something, and reviews again.
 * @returns those changes, until no fault is left
 */
async function followToTheEnd(cluster: ReviewedCluster): Promise<string[]> {
  const changes: string[] = [];
  while (changes.length < 8) {
    const { findings } = await cluster.review();
    const steps = findings
      .filter(({ fails }) => fails)
      .flatMap((finding) => finding.runbookSteps ?? finding.steps)
      // these HSMs never return
      .filter(({ commands }) => !commands.some((command) => command.includes('hsm start')));
    if (steps.length === 0) break;
    const at = steps.findIndex(({ commands }) => commands.some((one) => CHANGES.test(one)));
    expect(at, JSON.stringify(steps)).not.toBe(-1);
    const [change] = CHANGES.exec(steps[at].commands.join('\n')) ?? [];
    // the new password of kmsuser is of no use until the store has it
    const end = change === 'change-password' ? steps.length : at + 1;
    const [candidate = ''] = /(?<=order: )backup-\w+/.exec(steps[at - 1]?.text ?? '') ?? [];
    Object.assign(cluster.variables, { BACKUP: candidate, PASSWORD_OF_ADMIN: PASSWORD });
    await cluster.shell(toScript(steps.slice(0, end)));
    await cluster.account.daemon.waitUntilIdle();
    changes.push(change);
  }
  return changes;
}

const findHsm = async ({ account, id }: ReviewedCluster, zone: string): Promise<string> =>
  (await account.cluster(id)).Hsms.find((hsm) => hsm.AvailabilityZone === REGION + zone).HsmId;

async function expectAdviceToReview(cluster: ReviewedCluster): Promise<void> {
  for (const words of [['status'], ['key-store', 'show', 'ours']]) {
    const output = await cluster.keyspan(...words);
    expect(output).toContain(`cluster review ${cluster.id}`);
    expect(output).not.toContain('--reset-password');
  }
}

test('a dead HSM, and a locked kmsuser under a quorum', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  await cluster.createStore();
  await cluster.createUser('carol', 'admin');
  for (const name of ['admin', 'carol']) await cluster.register(name);
  const session = await cluster.logIn('admin');
  for (const service of ['user', 'quorum']) {
    await cluster.hsms.ask('QuorumSetValue', { session, service, value: 2 });
  }
  await cluster.hsms.ask('HsmStop', { id: await findHsm(cluster, 'b') });

  await step('the comparison works with one HSM, whose CLI checks the availability', async () => {
    const script = packageFile('docs/compare-clusters.sh');
    const output = await cluster.shell(sh`configure-cli --cluster-id ${cluster.id}
      --region ${REGION} --enable-key-availability-check;
      PASSWORD_OF_ADMIN=${PASSWORD} bash ${script} --try ${cluster.id}`);
    expect(output).toContain('Yes: every KMS key');
  });

  await step('a review that is repeated adds no second replacement', async () => {
    expect(await followToTheEnd(cluster)).toEqual(['create-hsm', 'delete-hsm']);
  });

  await step('no advice needs --reset-password, which a quorum refuses', async () => {
    await cluster.lock('kmsuser');
    await expectAdviceToReview(cluster);
    await cluster.switchStore('Disconnect');
    expect(await cluster.switchStore('Connect')).toBe('USER_LOCKED_OUT');
    await expectAdviceToReview(cluster);
    expect(await followToTheEnd(cluster)).toEqual(['change-password']);
  });
  await cluster.expectWorking();
});

test('the only two HSMs that have a KMS key never return', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  const holders = [await findHsm(cluster, 'a'), await findHsm(cluster, 'b')];
  await cluster.account.createHsm(cluster.id);
  const all = await cluster.account.active(cluster.id, 3);
  const { HsmId: survivor } = all.find(({ HsmId }) => !holders.includes(HsmId));
  await cluster.createStore();
  await cluster.account.daemon.waitUntilIdle();
  await cluster.hsms.ask('HsmStop', { id: survivor });
  const created = await cluster.kms('CreateKey', { ...cluster.store, Origin: 'AWS_CLOUDHSM' });
  const { KeyId } = created.KeyMetadata;
  const { CiphertextBlob } = await cluster.kms('Encrypt', { KeyId, Plaintext: 'b3Jk' });
  await cluster.backUp();
  for (const id of holders) await cluster.hsms.ask('HsmStop', { id });
  await cluster.hsms.ask('HsmStart', { id: survivor });
  const listActive = async () =>
    (await cluster.account.cluster(cluster.id)).Hsms.filter(({ State }) => State === 'ACTIVE');
  await expect.poll(listActive, { timeout: 60_000 }).toHaveLength(1);

  const changes = await followToTheEnd(cluster);
  expect(changes).toEqual(['recover', 'create-hsm', 'delete-hsm', 'delete-hsm']);
  expect(await cluster.kms('Decrypt', { CiphertextBlob })).toMatchObject({ Plaintext: 'b3Jk' });
  await cluster.expectWorking();
});
