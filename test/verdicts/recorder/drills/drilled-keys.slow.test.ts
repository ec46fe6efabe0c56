// @module-tag python
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { drill } from '../../../support/faults/drill-command.js';
import { PYTHON } from '../../../support/faults/python-application.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const KEY = 'mrk-1234abcd12ab34cd56ef1234567890ab';
const START = `import os, time, boto3
connect = lambda region: boto3.client("kms", region, endpoint_url=os.environ["AWS_ENDPOINT_URL"])
kms, key = connect(None), "${KEY}"`;

test.each([
  {
    kind: 'alias',
    create: 'kms.create_alias(AliasName="alias/new", TargetKeyId=key); key = "alias/new"',
    isReady: 'key in str(kms.list_aliases())',
    error: 'NotFoundException',
  },
  {
    kind: 'replica',
    create: 'kms.replicate_key(KeyId=key, ReplicaRegion="eu-west-1"); kms = connect("eu-west-1")',
    isReady: 'kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Enabled"',
    error: 'KMSInvalidStateException',
  },
])(
  'a program must wait for a new $kind',
  async ({ create, isReady, error }) => {
    const seed = join(temporaryDirectory(), 'seed.json');
    writeFileSync(seed, JSON.stringify({ keys: [{ id: KEY }] }));
    const run = async (wait: string) => {
      const program = [START, create, wait, 'kms.encrypt(KeyId=key, Plaintext=b"x")'].join('\n');
      const options = `--seed ${seed} --only not-yet-visible --must-recover`;
      return (await drill(options, `${PYTHON} -c '${program}'`)).report.rows;
    };
    expect(await run('')).toMatchObject([{ result: 'failed', injected: { error } }]);
    expect(await run(`while not ${isReady}: time.sleep(0.1)`)).toMatchObject([
      { result: 'passed' },
    ]);
  },
  120_000,
);

test.each([
  [3, 'passed'],
  [1, 'failed'],
])(
  'with %i attempts, an upload whose call to KMS is throttled has %s',
  async (attempts, result) => {
    const seed = join(temporaryDirectory(), 'seed.json');
    const buckets = [{ name: 'letters', kmsKey: 'alias/app', bucketKey: true }];
    writeFileSync(seed, JSON.stringify({ keys: [{ aliases: ['app'] }], buckets }));
    const program = `import os, boto3, botocore.config
config = botocore.config.Config(retries={"total_max_attempts": ${attempts}})
s3 = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)
s3.put_object(Bucket="letters", Key="one", Body=b"x")`;
    const options = `--seed ${seed} --only kms-throttles --must-recover`;
    const { report } = await drill(options, `${PYTHON} -c '${program}'`);
    const injected = {
      call: 'kms:GenerateDataKey',
      nth: 1,
      program: expect.stringMatching(/^python/),
    };
    expect(report.rows).toMatchObject([{ result, injected }]);
  },
);
