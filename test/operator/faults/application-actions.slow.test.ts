// Faults in AWS requests, as AWS's SDKs and Keyspan's client see them.
// @module-tag python
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import * as sdk from '@aws-sdk/client-kms';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { blocks, withoutNpm } from '../../support/manual/manual-examples.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { keyspan as run } from '../../support/daemon/command.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { PYTHON } from '../../support/faults/python-application.js';

let keyspan: Keyspan;
let once: sdk.KMSClient;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1 });
  once = new sdk.KMSClient({ ...keyspan.aws, maxAttempts: 1 });
});
afterEach(() => keyspan.clearFaults());
afterAll(() => keyspan.stop());

const fault = (words: string) => run(['fault', ...words.split(' ')], { home: keyspan.home });
const random = () => new sdk.GenerateRandomCommand({ NumberOfBytes: 1 });
const countKeys = async (): Promise<number> =>
  (await once.send(new sdk.ListKeysCommand())).Keys?.length ?? 0;

test("the SDK's own retries run, and the list and the audit log count the faults", async () => {
  await fault('add --action kms:GenerateRandom --error ThrottlingException --times 2');
  const { $metadata } = await new sdk.KMSClient(keyspan.aws).send(random());
  expect($metadata.attempts).toBe(3);
  expect((await fault('list')).stdout.toString()).toMatch(
    /^Fault \d+, for kms:GenerateRandom\n.*ThrottlingException.\n.*so far: 2. Times fired: 2.\n$/,
  );
  const log = await eventually(async () => {
    const { stdout } = await run(['audit', 'tail', '--json'], { home: keyspan.home });
    return stdout.includes('"errorCode":"Thr') ? stdout.toString() : undefined;
  }, 'the audit log has the requests');
  expect(log).toMatch(/"fault.injected".*"effect":"ThrottlingException before the call"/);
});

test("the manual's faults fire as it describes", async () => {
  await using own = await startKeyspan({ faults: true });
  const env = { ...process.env, ...withoutNpm(), KEYSPAN_HOME: own.home };
  const output = async (program: string, ...words: string[]): Promise<string> =>
    (await promisify(execFile)(program, words, { env, cwd: packageFile('.') })).stdout;
  const reference = 'docs/reference/faults.md';
  const pages = ['docs/guides/drill-your-program.md#injecting-a-fault', reference];
  await expectWalkthrough(pages, (script) => output('bash', '-eu', '-c', script));

  const [source = ''] = blocks('test/manual/walkthroughs/add-fault.md', 'js');
  const printed = await output(process.execPath, '--input-type=module', '--eval', source);
  const [, dead, other] = /(hsm-\w+) died, (hsm-\w+) took over/.exec(printed) ?? [];
  expect(other).toBeDefined();
  expect(other).not.toBe(dead);
}, 120_000);

test('a dropped response closes the connection, before or after the change', async () => {
  const before = await countKeys();
  await keyspan.fault({ action: 'kms:CreateKey', drop: true });
  await keyspan.fault({ action: 'kms:CreateKey', drop: true, when: 'after', nth: 2 });
  for (const created of [0, 1]) {
    await expect(once.send(new sdk.CreateKeyCommand())).rejects.toThrow('socket hang up');
    expect(await countKeys()).toBe(before + created);
  }
});

test('on the WebSocket, the client gets the error, and repeats a lost change once', async () => {
  const client = await keyspan.client();
  const action = { do: 'error', code: 'DisabledException' };
  const Rule = { operation: 'kms:GenerateRandom', when: 'before', nth: 1, times: 1, action };
  await client.call('AddFault', { Rule });
  const failed = client.kms.generateRandom({ NumberOfBytes: 1 });
  await expect(failed).rejects.toMatchObject({ code: 'DisabledException' });
  const before = await countKeys();
  await keyspan.fault({ action: 'kms:CreateKey', drop: true, when: 'after' });
  await client.kms.createKey();
  expect(await countKeys()).toBe(before + 1);
  expect(await keyspan.faults()).toMatchObject([{ fired: 1 }, { fired: 1 }]);
});

/** Waits until `audit tail` shows this many requests that a fault has failed. */
const findFailed = (count: number, ...filter: string[]): Promise<unknown[]> =>
  eventually(async () => {
    const { stdout } = await run(['audit', 'tail', '--json', ...filter], { home: keyspan.home });
    const lines = stdout.toString().split('\n');
    const failed = lines.filter((line) => line.includes('"errorMessage":"injected by'));
    return failed.length >= count ? failed.map((line): unknown => JSON.parse(line)) : undefined;
  }, 'the audit log has the failed requests');
const BY_ROOT = { userIdentity: { arn: 'arn:aws:iam::123456789012:root' } };

test('a failed request does not run, and is audited with its caller and key', async () => {
  const { kms } = await keyspan.client();
  const { KeyId } = (await kms.createKey()).KeyMetadata;
  await kms.createAlias({ AliasName: 'alias/faulty', TargetKeyId: KeyId });
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.of(1) });
  const requests = {
    DescribeKey: () => once.send(new sdk.DescribeKeyCommand({ KeyId: 'alias/faulty' })),
    Decrypt: () => once.send(new sdk.DecryptCommand({ CiphertextBlob })),
    DeleteAlias: () => once.send(new sdk.DeleteAliasCommand({ AliasName: 'alias/faulty' })),
    DisableKey: () => kms.disableKey({ KeyId }),
  };
  for (const [action, send] of Object.entries(requests)) {
    await keyspan.fault({ action: `kms:${action}`, error: 'NotFoundException' });
    await expect(send()).rejects.toThrow('injected by');
  }
  expect(await findFailed(4, '--key', KeyId)).toMatchObject(
    Object.keys(requests).map((eventName) => ({ eventName, ...BY_ROOT })),
  );
  expect((await requests.DescribeKey()).KeyMetadata?.Enabled).toBe(true);
});

const BOTO = `
import boto3, botocore, os, sys
config = botocore.config.Config(retries={"total_max_attempts": 1})
for service, method in (word.split(".") for word in sys.argv[1:]):
    client = boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)
    try:
        getattr(client, method)()
    except botocore.exceptions.ClientError as error:
        print(error.response["Error"]["Code"], error.response["ResponseMetadata"]["HTTPStatusCode"])
`;

test('boto3 gets the errors of each service with their statuses', async () => {
  const cases = [
    ['kms:ListKeys', 'kms.list_keys', 'KMSInternalException', 500],
    ['kms:ListAliases', 'kms.list_aliases', 'ServiceUnavailableException', 503],
    ['cloudhsm:DescribeClusters', 'cloudhsmv2.describe_clusters', 'ThrottlingException', 400],
    ['sts:GetCallerIdentity', 'sts.get_caller_identity', 'AccessDenied', 403],
    ['iam:ListUsers', 'iam.list_users', 'Throttling', 400],
    ['ec2:DescribeVpcs', 'ec2.describe_vpcs', 'RequestLimitExceeded', 503],
    ['logs:DescribeLogGroups', 'logs.describe_log_groups', 'ServiceUnavailableException', 503],
    ['cloudtrail:LookupEvents', 'cloudtrail.lookup_events', 'ThrottlingException', 400],
    ['s3:ListBuckets', 's3.list_buckets', 'SlowDown', 503],
  ] as const;
  for (const [action, , error] of cases) await keyspan.fault({ action, error });
  const words = ['-c', BOTO, ...cases.map(([, method]) => method)];
  const { stdout } = await promisify(execFile)(PYTHON, words, { env: keyspan.env });
  expect(stdout).toBe(cases.map(([, , code, status]) => `${code} ${status}\n`).join(''));
  await findFailed(1, '--event', 'ListBuckets');
  const failed = (await findFailed(cases.length, '-n', '100')).slice(-cases.length);
  expect(failed).toMatchObject(cases.map(([, , errorCode]) => ({ errorCode, ...BY_ROOT })));
}, 60_000);

test.each([
  [{ drop: true }, 'exactly one of --call, --action and --hsm'],
  [{ call: 'C_Sign', hsm: 'a', drop: true }, 'exactly one of --call, --action and --hsm'],
  [{ call: 'kms:Sign', drop: true }, '--call takes a function'],
  [{ call: 'C_Sign', crash: true }, '--crash needs --hsm'],
  [{ call: 'C_Sign', operation: 'sign', drop: true }, '--operation needs --hsm'],
  [{ call: 'C_Sing', drop: true }, 'is not a PKCS #11 function. Did you mean C_Sign?'],
  [{ call: 'C_HasLogin', drop: true }, 'is not a PKCS #11 function'],
  [{ call: 'C_Initialize', drop: true }, 'answers C_Initialize itself'],
  [{ call: 'C_GetInterface', drop: true }, 'answers C_GetInterface itself'],
  [{ call: 'C_SignMessage', drop: true }, 'answers C_SignMessage itself'],
  [{ call: 'C_Sign', error: 'CKR_OK' }, 'is not a PKCS #11 error'],
  [{ call: 'C_Sign', error: 'CKR_BUFFER_TOO_SMALL', when: 'after' as const }, 'only before'],
  [{ action: 'Decrypt', drop: true }, 'SERVICE:ACTION for kms'],
  [{ action: 'kms:Decrypto', drop: true }, 'Did you mean Decrypt?'],
  [{ action: 'kms:Decrypt', error: 'CKR_DEVICE_ERROR' }, 'is not an error code of kms'],
  [{ action: 's3:GetObject', error: 'ThrottlingException' }, 'is not an error code of s3'],
])('%j is refused', async (settings, message) => {
  await expect(keyspan.fault(settings)).rejects.toThrow(message);
  expect(await keyspan.faults()).toEqual([]);
});

test('SERVICE:* hits every action of that service alone, and a delay may have a unit', async () => {
  await fault('add --action s3:* --delay 2s');
  await fault('add --action kms:* --error ThrottlingException --times 2');
  await expect(once.send(random())).rejects.toMatchObject({ name: 'ThrottlingException' });
  await expect(countKeys()).rejects.toMatchObject({ name: 'ThrottlingException' });
  expect((await fault('list')).stdout.toString()).toContain(
    'for s3:*\n  It fires once, at the next call, and delays it by 2000 ms.',
  );
});

test('status and doctor show a fault until it is used up', async () => {
  const show = async (command: string): Promise<string> =>
    (await run([command], { home: keyspan.home })).stdout.toString();
  await fault('add --action kms:GenerateRandom --error ThrottlingException');
  const [status, doctor] = await Promise.all([show('status'), show('doctor')]);
  expect(status).toMatch(/^faults +1 injected fault is active/m);
  expect(doctor).toMatch(/^warning 1 injected fault is active/m);
  await expect(once.send(random())).rejects.toMatchObject({ name: 'ThrottlingException' });
  expect(await show('status')).not.toContain('injected');
});
