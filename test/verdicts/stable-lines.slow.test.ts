// Each line that docs/upgrading.md promises to scripts, from a real run of each command.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readStableLines } from '../support/manual/stable-lines.js';
import { ENCRYPT, runScript, seedRole } from '../support/aws/role-project.js';
import { keyspan } from '../support/daemon/command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { XksProxy } from '../support/xks/xks-proxy.js';

const TOOL = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin 1234';
const SMALL_KEY = `${TOOL} --keypairgen --key-type rsa:1024`;
const GRANT = `keyspan call CreateGrant '{"KeyId":"'$(keyspan key create)'",
  "Operations":["Decrypt"],
  "GranteePrincipal":"arn:aws:iam::123456789012:role/billing"}'`;

const judge = (words: string, script: string) => runScript(words, seedRole(), script);

async function checkProxyWithoutKey(): Promise<string> {
  await using proxy = await XksProxy.start();
  const { uriPath, accessKeyId, secretAccessKey } = proxy.access;
  const key = { AccessKeyId: accessKeyId, RawSecretAccessKey: secretAccessKey.toString() };
  const credential = join(temporaryDirectory(), 'credential.json');
  const ca = join(temporaryDirectory(), 'ca.pem');
  writeFileSync(ca, proxy.ca);
  writeFileSync(
    credential,
    JSON.stringify({ XksProxyUriPath: uriPath, XksProxyAuthenticationCredential: key }),
  );
  const options = ['--credential', credential, '--ca', ca, '--key', 'missing'];
  return String((await keyspan(['xks', 'check', proxy.endpoint, ...options])).stdout);
}

/** Each makes its command fail, and returns the stream that has the report. */
const RUNS = {
  check: async () => (await judge('check --token app:1234', SMALL_KEY)).stderr,
  report: async () => (await judge('run', `${GRANT} >&2; keyspan report`)).stdout,
  drill: async () => (await judge('drill --only kms-throttles', ENCRYPT)).stdout,
  'xks check': checkProxyWithoutKey,
  'cluster review': async () => {
    const folder = join(import.meta.dirname, '../vectors/home-0.9.0/review');
    // by then, the cluster's certificate has expired
    const at = ['--at', '2060-01-01T00:00:00Z'];
    return String((await keyspan(['cluster', 'review', folder, ...at])).stdout);
  },
};

const LINES = readStableLines();

test('the manual promises lines of these commands, and of no others', () => {
  expect(new Set(LINES.flatMap(({ commands }) => commands))).toEqual(new Set(Object.keys(RUNS)));
});

test.each(Object.entries(RUNS))('%s prints the lines that are promised', async (command, run) => {
  const printed = await run();
  for (const { pattern } of LINES.filter(({ commands }) => commands.includes(command))) {
    expect.soft(printed).toMatch(pattern);
  }
});

test('a check that fails nothing still names its findings in a pipe', async () => {
  const { code, stderr } = await judge('check --no-fail --token app:1234', SMALL_KEY);
  expect(code).toBe(0);
  expect(stderr).toMatch(/^Refused.*\[key-size\]/m);
});

test('a finding that the baseline accepts is not repeated', async () => {
  const baseline = join(temporaryDirectory(), 'baseline.json');
  const first = await judge(`check --report ${baseline}`, GRANT);
  expect(first.stderr).toMatch(/^Refused/m);
  const second = await judge(`check --baseline ${baseline}`, GRANT);
  expect(second).toMatchObject({ code: 0, stderr: expect.not.stringMatching(/^Refused/m) });
});
