// Programs that sign their own requests, and read the answers without an SDK.
// @module-tag long
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { pythonWith } from '../support/programs/current-python.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';

const PRELUDE = `
import base64, json, os, urllib.parse, requests
from aws_requests_auth.aws_auth import AWSRequestsAuth
url = os.environ['AWS_ENDPOINT_URL']
session = requests.Session()
session.trust_env = False
def sign_for(service, secret='test'):
    return AWSRequestsAuth('test', secret, urllib.parse.urlparse(url).netloc, 'us-east-1', service)
def call(target, service, params, secret='test'):
    headers = {'X-Amz-Target': target, 'Content-Type': 'application/x-amz-json-1.1'}
    return session.post(url, json.dumps(params), headers=headers, auth=sign_for(service, secret))
`;

let python: string;
let endpoint: string;
const daemon = DaemonFixture.prepare();

beforeAll(async () => {
  python = pythonWith(['aws-requests-auth==0.4.3', 'requests==2.34.2']);
  endpoint = (await daemon.up({ port: 0, hsms: 1 })).endpoints.aws!;
}, INSTALL_TIMEOUT_MS);
afterAll(() => daemon[Symbol.asyncDispose]());

async function run(program: string): Promise<string> {
  const env = { ...process.env, AWS_ENDPOINT_URL: endpoint };
  return (await promisify(execFile)(python, ['-c', PRELUDE + program], { env })).stdout.trim();
}

test('aws-requests-auth, which signs only the host and the date, uses a KMS key', async () => {
  const output = await run(`
kms = lambda action, **params: call('TrentService.' + action, 'kms', params).json()
key = kms('CreateKey')['KeyMetadata']['KeyId']
blob = kms('Encrypt', KeyId=key, Plaintext=base64.b64encode(b'a letter').decode())['CiphertextBlob']
print(base64.b64decode(kms('Decrypt', CiphertextBlob=blob)['Plaintext']).decode())`);
  expect(output).toBe('a letter');
});

test.each([
  ['CloudHSM', 200, "call('BaldrApiService.DescribeClusters', 'cloudhsm', {})"],
  [
    'STS',
    200,
    "session.get(url + '?Action=GetCallerIdentity&Version=2011-06-15', auth=sign_for('sts'))",
  ],
  ['KMS with a wrong secret', 400, "call('TrentService.ListKeys', 'kms', {}, 'wrong')"],
  [
    'S3',
    403,
    "session.put(url + '/letters', headers={'x-amz-acl': 'private'}, auth=sign_for('s3'))",
  ],
])('its request to %s gets the status %d', async (_, status, request) => {
  expect(await run(`print(${request}.status_code)`)).toBe(String(status));
});

test("run names the remedy for another emulator's secret, and the remedy works", async () => {
  const program = `${PRELUDE}call('TrentService.ListKeys', 'kms', {}, 'secret').raise_for_status()`;
  using directory = new RunDirectory();
  const refused = await directory.run(['--hsms', '1', '--', python, '-c', program]);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('--auth any')]);
  const accepted = await directory.run([
    '--hsms',
    '1',
    '--auth',
    'any',
    '--',
    python,
    '-c',
    program,
  ]);
  expect(accepted.code, accepted.stderr).toBe(0);
});
