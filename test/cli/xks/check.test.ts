import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { XKS_BOUNDS } from '../../../src/core/key-stores/xks-bounds.js';
import { CLAUSES } from '../../../src/verdicts/xks-check/examination.js';
import type { Outcome } from '../../support/daemon/command.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { intercept, type Call } from '../../support/xks/generated-proxies.js';
import { planFor } from '../../support/xks/judged-proxy.js';
import { CREDENTIALS, DENIED_PRINCIPAL } from '../../support/xks/proxy-guards.js';
import { sendJson, XksProxy, type SeenRequest } from '../../support/xks/xks-proxy.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-xks-check-'));
const file = (name: string, content: string): string => {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
};

const { answer_ms } = XKS_BOUNDS;
const { isTTY: isOutputTerminal } = process.stdout;
const { isTTY: isErrorTerminal } = process.stderr;

let proxy: XksProxy;
let credential: string;
let ca: string;
beforeAll(async () => {
  // a busy test machine must not change the reports
  Object.assign(XKS_BOUNDS, { answer_ms: 60_000 });
  proxy = await XksProxy.start();
  const { uriPath, accessKeyId, secretAccessKey } = proxy.access;
  const key = { AccessKeyId: accessKeyId, RawSecretAccessKey: secretAccessKey.toString() };
  const made = { XksProxyUriPath: uriPath, XksProxyAuthenticationCredential: key };
  credential = file('credential.json', JSON.stringify(made));
  ca = file('ca.pem', proxy.ca);
});
afterEach(() => {
  proxy.fault = undefined;
  proxy.switches.clear();
  process.stdout.isTTY = isOutputTerminal;
  process.stderr.isTTY = isErrorTerminal;
});
afterAll(async () => {
  Object.assign(XKS_BOUNDS, { answer_ms });
  await proxy[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

const check = (...args: string[]): Promise<Outcome> =>
  quickKeyspan(['xks', 'check', proxy.endpoint, '--credential', credential, ...args]);

const checkKey = (...args: string[]): Promise<Outcome> =>
  check('--key', 'external-1', '--ca', ca, '--rate', '1', '--seconds', '1', ...args);

/** Masks what differs between runs. */
const mask = (report: Buffer): string =>
  report
    .toString()
    .replaceAll(new RegExp(`\\b${proxy.port}\\b`, 'g'), 'PORT')
    .replaceAll(/^Latency: .*/gm, (line) => line.replaceAll(/[\d.]+ ms/g, 'N ms'))
    .replaceAll(/\b\d{8}(?:T\d{6}Z|(?=\/))/g, 'DATE')
    .replaceAll(/(?<="kmsRequestId":")[^"]+/g, 'UUID')
    .replaceAll(/(?<=(?:text|Data|Vector|Tag)":")[\w+/=]+/g, 'BASE64');

test('a terminal gets progress and a report that fits on one screen', async () => {
  process.stdout.isTTY = true;
  process.stderr.isTTY = true;
  const { code, stdout, stderr } = await checkKey();
  expect(code).toBe(0);
  expect(stderr).toContain('Checking clause 2 of');
  await expect(mask(stdout)).toMatchFileSnapshot('../../verdicts/snapshots/xks-passing.txt');
});

test('--all gives a terminal a line for each clause and for the latency', async () => {
  process.stdout.isTTY = true;
  const { stdout } = await checkKey('--all');
  const [list = ''] = stdout.toString().split('\n\n');
  expect(list.split('\n')).toHaveLength(CLAUSES.length + 1);
});

test('--strict fails for each skipped clause that applies to the proxy', async () => {
  const junit = file('junit', '');
  const { code, stdout } = await checkKey('--strict', '--junit', junit);
  expect(code).toBe(1);
  expect(stdout.toString()).toContain('--strict requires 7 skipped clauses to be tested');
  expect(readFileSync(junit, 'utf8').match(/<failure /g)).toHaveLength(7);
});

/** Lets the proxy deny some calls, as its policy could. */
function denyCalls(matches: (call: Call, seen: IncomingMessage) => boolean): void {
  intercept(proxy, (call, response) => {
    if (call.status !== 401 && matches(call, response.req))
      sendJson(response, 403, { errorName: 'AccessDeniedException' });
    else sendJson(response, call.status, call.body);
  });
}

describe('a skipped clause that an option has asked for', () => {
  const usesKey = (id: string) => (call: Call) => call.keyId === id && call.route !== 'metadata';
  const EARLIER_KMS_KEY = 'arn:aws:kms:us-east-1:123456789012:key/earlier';
  const [, [otherId, otherSecret]] = CREDENTIALS;
  const writeOtherCredential = (): string => {
    const key = { AccessKeyId: otherId, RawSecretAccessKey: otherSecret };
    const { uriPath } = proxy.access;
    const made = { XksProxyUriPath: uriPath, XksProxyAuthenticationCredential: key };
    return file('other.json', JSON.stringify(made));
  };
  const saveRun = async (): Promise<string> => {
    const saved = join(folder, 'saved.json');
    await checkKey('--kms-key', EARLIER_KMS_KEY, '--save', saved);
    return saved;
  };

  test.each<[string, string, () => string | Promise<string>, Parameters<typeof denyCalls>[0]]>([
    ['--other-key', 'other-key', () => 'other', usesKey('other')],
    [
      '--other-key',
      'other-key',
      () => 'other',
      (call) => call.keyId === 'other' && call.route === 'encrypt',
    ],
    ['--disabled-key', 'disabled-key', () => 'disabled', usesKey('disabled')],
    ['--unusable-key', 'unusable-key', () => 'unusable', usesKey('unusable')],
    [
      '--other-credential',
      'two-credentials',
      writeOtherCredential,
      ({ route }, { headers }) =>
        route === 'encrypt' && String(headers.authorization).includes(otherId),
    ],
    [
      '--verify',
      'earlier-ciphertexts',
      saveRun,
      ({ metadata }) => metadata['kmsKeyArn'] === EARLIER_KMS_KEY,
    ],
  ])('fails the check if the policy denies %s for %s (%#)', async (option, id, value, isDenied) => {
    planFor(proxy);
    const junit = file('junit', '');
    const options = [option, await value(), '--junit', junit];
    denyCalls(isDenied);
    const { code, stdout } = await checkKey(...options);
    expect(code).toBe(1);
    const text = stdout.toString();
    expect(text).toContain('because 1 clause that you asked for was not tested.');
    expect(text).toMatch(
      new RegExp(`^Not tested: ${id}, which ${option} .*\\n.* must allow `, 'm'),
    );
    expect(text).not.toMatch(/FAILED|the proxy failed/);
    expect(readFileSync(junit, 'utf8').match(/<failure /g)).toHaveLength(1);
  });

  test('fails it without advice on the policy if a key is missing', async () => {
    const { code, stdout } = await checkKey('--other-key', 'mistyped');
    expect(code).toBe(1);
    expect(stdout.toString()).toMatch(/^Not tested: other-key, .*no key mistyped\.\nThe exit/m);
  });

  test('can be the latency, which --rate asks for', async () => {
    const args = ['--key', 'wrong', '--ca', ca, '--json'];
    const findLatency = async (...options: string[]): Promise<unknown> =>
      JSON.parse((await check(...args, ...options)).stdout.toString()).untested.at(-1);
    expect(await findLatency()).not.toHaveProperty('requestedBy');
    expect(await findLatency('--rate', '1')).toMatchObject({
      id: 'latency',
      requestedBy: '--rate or --seconds',
    });
  });

  test('does not fail it once it can be tested', async () => {
    planFor(proxy);
    const keys = '--other-key other --disabled-key disabled --unusable-key unusable'.split(' ');
    const credentials = ['--other-credential', writeOtherCredential()];
    const { code } = await checkKey(
      ...keys,
      ...credentials,
      '--denied-principal',
      DENIED_PRINCIPAL,
    );
    expect(code).toBe(0);
  });
});

test('a pipe gets a line for each clause, and then the details of the failures', async () => {
  for (const name of [
    'limits data to 4,096 bytes',
    'ignores the metadata',
    'accepts any signature',
    'accepts old signatures',
  ])
    proxy.switches.add(name);
  const { code, stdout } = await checkKey();
  expect(code).toBe(1);
  await expect(mask(stdout)).toMatchFileSnapshot('../../verdicts/snapshots/xks-failing.txt');
});

test('a clause that fails only under load has one line, which says so', async () => {
  const isForLoad = ({ body }: SeenRequest) => JSON.stringify(body).includes('"GenerateDataKey"');
  proxy.seen.length = 0;
  proxy.fault = (response, { status, body }) => {
    // the clause kms-operations sends the first of these
    const isWrong = 'plaintext' in body && proxy.seen.filter(isForLoad).length > 1;
    sendJson(response, status, isWrong ? { plaintext: 'AAAA' } : body);
  };
  const { code, stdout } = await checkKey();
  expect(code).toBe(1);
  expect(stdout.toString().match(/^.*Decrypt returns the binary data.*/gm)).toEqual([
    expect.stringMatching(/^FAILED {2}.* \[decrypt\]: 2 answers under load/),
  ]);
});

test('the advice for a refused signature names the host, the port and the path', async () => {
  proxy.fault = (response) =>
    sendJson(response, 401, { errorName: 'AuthenticationFailedException' });
  const { clauses } = JSON.parse((await checkKey('--json')).stdout.toString());
  expect(clauses[1].fix).toMatch(/Host header.*port.*path/);
});

test('no report has a secret or a signature that the proxy echoes', async () => {
  const secret = proxy.access.secretAccessKey.toString();
  proxy.fault = (response) => {
    const errorMessage = `${response.req.headers.authorization} is not from ${secret}`;
    sendJson(response, 401, { errorName: 'AuthenticationFailedException', errorMessage });
  };
  const junit = file('junit', '');
  const text = await checkKey('--junit', junit);
  const json = await checkKey('--json');
  for (const report of [text.stdout, json.stdout, readFileSync(junit)].map(String)) {
    expect(report).toContain('is not from [secret hidden]');
    expect(report).not.toContain(secret);
    expect(report).not.toMatch(/[\da-f]{32}/);
  }
  expect(json.stderr).toMatch(/^The exit code is 1 because the proxy failed 3 clauses, .*\n$/);
});

test("a failure gives exit code 1, and is in each report with the proxy's text as text", async () => {
  proxy.fault = (response, { status, body }) => {
    if ('keySpec' in body) sendJson(response, status, { ...body, keySpec: '<b>\u001b[2J' });
    else sendJson(response, status, body);
  };
  const [report, junit, summary] = [file('report', ''), file('junit', ''), file('summary', '')];
  vi.stubEnv('GITHUB_STEP_SUMMARY', summary);
  const files = ['--report', report, '--junit', junit, '--seconds', '1', '--rate', '2'];
  const { code, stdout } = await check('--key', 'external-1', '--ca', ca, ...files);
  vi.unstubAllEnvs();
  expect(code).toBe(1);
  expect(stdout.toString()).toMatch(/^FAILED .*\[key-metadata\]: keySpec is <b>\\/m);
  expect(stdout.toString()).toMatch(/^skipped .*\[other-key\]: it needs the clause key-metadata/m);
  expect(stdout.toString()).not.toContain('\u001b');
  const { clauses, untested, latency } = JSON.parse(readFileSync(report, 'utf8'));
  expect(clauses).toContainEqual(expect.objectContaining({ id: 'key-metadata', passed: false }));
  expect(untested).toContainEqual(expect.objectContaining({ id: 'other-key' }));
  expect(latency).toMatchObject({ rate: 2, requests: 2 });
  expect(readFileSync(junit, 'utf8')).toMatch(/<failure message="keySpec is &lt;b&gt;/);
  expect(readFileSync(summary, 'utf8')).toContain('[key-metadata]');
});

test('an invalid URL or file is refused before anything is sent', async () => {
  const before = proxy.seen.length;
  const wrong = file('wrong.json', '{}');
  const key = ['--credential', credential, '--key', 'a'];
  for (const args of [
    [proxy.endpoint.replace('https:', 'http:'), ...key],
    [`${proxy.endpoint}/kms/xks/v1`, ...key],
    [proxy.endpoint, '--credential', wrong, '--key', 'a'],
    [proxy.endpoint, ...key, '--certificate', ca],
    [proxy.endpoint, ...key, '--rate', '0'],
    [proxy.endpoint, ...key, '--other-key', 'a'],
    [proxy.endpoint, ...key, '--other-credential', credential],
    [proxy.endpoint, ...key, '--verify', wrong],
    [proxy.endpoint, ...key, '--report', credential],
    [proxy.endpoint, ...key, '--save', credential],
  ]) {
    const { code, stderr } = await quickKeyspan(['xks', 'check', ...args]);
    expect({ code, stderr }, args.join(' ')).toMatchObject({ code: 252 });
  }
  expect(proxy.seen).toHaveLength(before);
});
