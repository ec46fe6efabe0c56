import { expect, test } from 'vitest';
import { curlKms } from '../../support/faults/curl-kms.js';
import { drill } from '../../support/faults/drill-command.js';
import { PYTHON } from '../../support/faults/python-application.js';

const RANDOM = curlKms('GenerateRandom', '{"NumberOfBytes":1}');
const LIST = curlKms('ListKeys', '{}');

test('boto3 survives a request without an answer, because it has a time limit', async () => {
  const program = `import os, boto3, botocore.config
config = botocore.config.Config(read_timeout=2)
kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)
kms.generate_random(NumberOfBytes=1)`;
  const { report } = await drill('--only kms-hangs', `${PYTHON} -c '${program}'`);
  const recovery = { recovered: true };
  expect(report.rows).toMatchObject([
    { result: 'passed', injected: { error: 'no response' }, recovery },
  ]);
});

test('a request that is still waiting when the command ends is no pass', async () => {
  // one of the two hangs, and the other ends the command
  const script = `{ { ${RANDOM} && echo; } & { ${RANDOM} && echo; } & } | head -n 1`;
  const { code, report } = await drill('--only kms-hangs', script);
  expect([code, report.rows[0]?.result]).toEqual([1, 'inconclusive']);
});

test.each([
  ['works again, and exits with 3', `sleep 2; ${RANDOM}; exit 3`, 'passed', 0],
  ['never calls KMS again, and exits with 0', 'sleep 2', 'failed', 1],
  ['only has another action succeed in a new process', `sleep 2; ${LIST}`, 'failed', 1],
])('after an outage of KMS, a command that %s', async (_, afterwards, result, exit) => {
  const script = `${RANDOM} || { ${afterwards}; }`;
  const { code, report } = await drill('--only kms-away --duration 1', script);
  expect([code, report.rows[0]?.result]).toEqual([exit, result]);
});

test('a command that ends during the outage says nothing, which only --strict fails', async () => {
  const [options, script] = ['--only kms-internal-error,kms-away', `${RANDOM} || ${RANDOM}`];
  const { code, stdout } = await drill(options, script);
  expect([code, stdout]).toEqual([0, expect.stringContaining('1 passed, 1 inconclusive.')]);
  expect((await drill(`${options} --strict`, script)).code).toBe(1);
});
