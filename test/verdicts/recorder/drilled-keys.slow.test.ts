import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { drill } from '../../support/faults/drill-command.js';
import { PYTHON } from '../../support/faults/python-application.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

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
