// @module-tag jq
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { runScript } from '../../support/aws/role-project.js';

let lenient: CloudHsmAccount;
let strict: CloudHsmAccount;
beforeAll(async () => {
  const settings = { allowHsm1: true };
  lenient = await CloudHsmAccount.open({ settings, enforce: false });
  strict = await CloudHsmAccount.open({ settings });
});
afterAll(async () => {
  for (const account of [lenient, strict]) await account?.[Symbol.asyncDispose]();
});

/** Returns what the installation's record has gained through the work. */
async function record({ daemon: { home } }: CloudHsmAccount, work: () => Promise<unknown>) {
  await callOperator(home, 'OwnRecordReset');
  await work();
  const { findings, notes } = (await callOperator(home, 'OwnRecordRead')).record.requests;
  return { findings, notes };
}

const NOTHING = { findings: [], notes: [] };

test('--no-enforce creates a cluster without Mode, and records a finding', async () => {
  const recorded = await record(lenient, async () => {
    expect(await lenient.create({ Mode: undefined })).toMatchObject({ Mode: 'FIPS' });
  });
  const finding = { rule: 'cluster-mode', kind: 'request', outcome: 'refused' };
  expect(recorded).toMatchObject({ findings: [finding], notes: [] });
});

test("a plain installation refuses it with AWS's error, and creates nothing", async () => {
  const countClusters = async () =>
    (await callOperator(strict.daemon.home, 'Status')).clusters.length;
  const before = await countClusters();
  const recorded = await record(strict, async () => {
    await expect(strict.create({ Mode: undefined })).rejects.toMatchObject({
      name: 'CloudHsmInvalidRequestException',
      message: 'Mode is a required argument for this hsm type',
    });
  });
  expect(recorded).toMatchObject({ findings: [{ rule: 'cluster-mode' }], notes: [] });
  expect(await countClusters()).toBe(before);
});

test.each([{ Mode: 'NON_FIPS' }, { HsmType: 'hsm1.medium', Mode: undefined }] as const)(
  '%j breaks no rule',
  async (input) => {
    expect(await record(strict, () => strict.create(input))).toEqual(NOTHING);
  },
);

const SEND = `curl -sf "$AWS_ENDPOINT_URL" -H 'X-Amz-Target: BaldrApiService.CreateCluster' \
  -H 'Content-Type: application/x-amz-json-1.1' --aws-sigv4 "aws:amz:$AWS_REGION:cloudhsm" \
  -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -d`;
const create = (fields = ''): string =>
  `${SEND} '{"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0000000000000000a"]${fields}}'`;
const BACKUP = 'backup=$(keyspan backup create --json | jq -r .id)';

test.each(['check', 'check --enforce', 'run'])('%s accepts a restore without Mode', async (how) => {
  const script = `${BACKUP}; ${create(`, "SourceBackupId": "'$backup'"`)}`;
  const { code, stderr } = await runScript(how, {}, script);
  expect(code, stderr).toBe(0);
  expect(stderr.includes('Uncertain [cluster-mode]')).toBe(how !== 'run');
  expect(stderr).not.toContain('AWS would refuse');
});

test('a test that expects the refusal fails a check, unless a baseline has it', async () => {
  const script = `cat > create.sh <<'END'\nkeyspan call ListKeys; ! ${create()}\nEND
    keyspan check --report baseline.json -- bash create.sh || echo "exit code $?" >&2
    keyspan check --baseline baseline.json -- bash create.sh`;
  const { code, stderr } = await runScript('run', {}, script);
  expect(stderr).toMatch(/^Refused \[cluster-mode\]: [^]*^exit code 1$/m);
  expect(code, stderr).toBe(0);
});

test("Keyspan's own commands send Mode", async () => {
  const script = `keyspan key-store create ours; keyspan call ListKeys
    ${BACKUP}; keyspan cluster create --from-backup "$backup" --hsms 0`;
  const { code, stderr } = await runScript('check', {}, script);
  expect(stderr).toContain('cloudhsm:CreateCluster (2)');
  expect(stderr).not.toContain('cluster-mode');
  expect(code).toBe(0);
});
