// @module-tag jq
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { runScript } from '../../support/aws/role-project.js';

let usual: CloudHsmAccount;
let strict: CloudHsmAccount;
beforeAll(async () => {
  usual = await CloudHsmAccount.open({});
  strict = await CloudHsmAccount.open({ enforce: true });
});
afterAll(async () => {
  for (const account of [usual, strict]) await account?.[Symbol.asyncDispose]();
});

const readRecord = async ({ daemon }: CloudHsmAccount) =>
  (await callOperator(daemon.home, 'OwnRecordRead')).record.requests;

test('a made-up subnet is only noted, and a repeated one counts once', async () => {
  const id = 'subnet-12ab34cd';
  const { SubnetMapping = {} } = await usual.create({ SubnetIds: [id, id] });
  expect(Object.values(SubnetMapping)).toEqual([id]);
  const notes = [{ rule: 'cluster-subnet', outcome: 'uncertain', count: 1 }];
  expect(await readRecord(usual)).toMatchObject({ findings: [], notes });
});

test('--enforce refuses a made-up subnet, also at the second attempt', async () => {
  const SubnetIds = ['subnet-0000000000000000a', 'subnet-12ab34cd'];
  for (const _ of [1, 2]) {
    await expect(strict.create({ SubnetIds })).rejects.toMatchObject({
      name: 'CloudHsmResourceNotFoundException',
      message: "The subnet ID 'subnet-12ab34cd' does not exist",
    });
  }
  expect(await readRecord(strict)).toMatchObject({ findings: [{ rule: 'cluster-subnet' }] });
});

test('a command names the built-in subnets when it is refused', async () => {
  const script = 'keyspan cluster create --subnet subnet-12ab34cd';
  const { stderr } = await runScript('run --enforce', {}, script);
  expect(stderr).toContain('use the built-in subnets: subnet-0000000000000000a');
});

test("--enforce accepts an existing cluster's subnet, and Keyspan's own commands", async () => {
  const script = `set -e
    subnet=$(curl -sf "$AWS_ENDPOINT_URL" -H 'X-Amz-Target: BaldrApiService.DescribeClusters' \
      -H 'Content-Type: application/x-amz-json-1.1' --aws-sigv4 "aws:amz:$AWS_REGION:cloudhsm" \
      -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -d '{}' |
      jq -r '[.Clusters[0].SubnetMapping[]][0]')
    keyspan cluster create --subnet "$subnet" --hsms 0
    keyspan cluster create --hsms 0
    keyspan cluster create --hsms 0 --region eu-west-1`;
  const { code, stderr } = await runScript('check --enforce', {}, script);
  expect(stderr).not.toContain('cluster-subnet');
  expect(code, stderr).toBe(0);
});
