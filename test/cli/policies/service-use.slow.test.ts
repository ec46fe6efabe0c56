// @module-tag jq
import { expect, test } from 'vitest';
import { allow, runScript, toPolicy } from '../../support/aws/role-project.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { MANY_STEPS } from '../../support/step.js';

const GUIDE = 'docs/guides/service-keys.md';

async function follow(script: string): Promise<string> {
  const { code, stdout, stderr } = await runScript('run', {}, `set -e\n${script}`);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

test('the guide works as it says', MANY_STEPS, () =>
  expectWalkthrough([`${GUIDE}#ask-about-a-key`, `${GUIDE}#ask-about-a-policy-file`], follow),
);

test("only `works` exits with 0, and a key store's outage is explained", MANY_STEPS, async () => {
  const printed = await follow(`keyspan key-store create own > /dev/null
    keyspan key create --alias db --key-store own > /dev/null
    root=arn:aws:iam::123456789012:root
    ask() { keyspan policy explain --as $root --key db "$@" || echo "exit $?"; }
    ask --use rds.create
    keyspan key-store disconnect own > /dev/null
    ask --use dynamodb.use`);
  const [connected, disconnected] = printed.split(/^(?=Calls on)/m);
  expect(connected).toMatch(/^WORKS\.$[^]*started by hand[^]*inferred from disabled keys/m);
  expect(connected).not.toContain('exit');
  expect(disconnected).toMatch(/^FAILS\. .*not connected[^]*archived after seven days[^]*exit 1/m);
});

test(
  'permissions learns that giving a log group a key needs kms:DescribeKey',
  MANY_STEPS,
  async () => {
    const id = '1234abcd-12ab-34cd-56ef-1234567890ab';
    const Principal = { AWS: '123456789012', Service: 'logs.us-east-1.amazonaws.com' };
    const seed = { keys: [{ id, policy: toPolicy([allow('kms:*', { Principal })]) }] };
    const group = { logGroupName: 'app', kmsKeyId: `arn:aws:kms:us-east-1:123456789012:key/${id}` };
    const script = `curl -sf "$AWS_ENDPOINT_URL" -H 'X-Amz-Target: Logs_20140328.CreateLogGroup' \\
    -H 'Content-Type: application/x-amz-json-1.1' -H "X-Amz-Security-Token: $AWS_SESSION_TOKEN" \\
    --aws-sigv4 "aws:amz:$AWS_REGION:logs" -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \\
    -d '${JSON.stringify(group)}' >&2`;
    const { code, stdout, stderr } = await runScript('permissions', seed, script);
    expect(code, stderr).toBe(0);
    expect(stdout).toContain('"kms:DescribeKey"');
  },
);

test("a connected store without an HSM makes its key's use fail", MANY_STEPS, async () => {
  const printed = await follow(`keyspan key-store create own > /dev/null
    keyspan key create --alias db --key-store own > /dev/null
    id=$(keyspan call DescribeCustomKeyStores {} | jq -r '.CustomKeyStores[0].CloudHsmClusterId')
    for hsm in $(keyspan hsm list --cluster $id | grep -o '^hsm-[a-z0-9]*'); do
      keyspan hsm kill $hsm > /dev/null
    done
    ! keyspan policy explain --use rds.create --as arn:aws:iam::123456789012:root --key db`);
  expect(printed).toMatch(/^FAILS\. .*HSM/m);
});

test('--use help needs no key, and options that would be ignored are refused', async () => {
  const printed = await follow(`exec 2>&1
    keyspan policy explain --use help
    ! keyspan policy explain --use sqs.send --action Decrypt
    ! keyspan policy explain --by sns --action Decrypt --as alice`);
  expect(printed).toMatch(/^sqs\.send .*--by events, sns, s3$/m);
  expect(printed).toMatch(/cannot be used with[^]*--by and --source need --use/);
});
