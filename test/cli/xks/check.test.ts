import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { Outcome } from '../../support/daemon/command.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-xks-check-'));
const file = (name: string, content: string): string => {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
};

let proxy: XksProxy;
let credential: string;
let ca: string;
beforeAll(async () => {
  proxy = await XksProxy.start();
  const { uriPath, accessKeyId, secretAccessKey } = proxy.access;
  const key = { AccessKeyId: accessKeyId, RawSecretAccessKey: secretAccessKey.toString() };
  const made = { XksProxyUriPath: uriPath, XksProxyAuthenticationCredential: key };
  credential = file('credential.json', JSON.stringify(made));
  ca = file('ca.pem', proxy.ca);
});
afterEach(() => {
  proxy.fault = undefined;
});
afterAll(async () => {
  await proxy[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

const check = (...args: string[]): Promise<Outcome> =>
  quickKeyspan(['xks', 'check', proxy.endpoint, '--credential', credential, ...args]);

test('prints a line for each clause with its request and response, and a line for the latency', async () => {
  const load = ['--rate', '5', '--seconds', '1'];
  const { stdout } = await check('--key', 'external-1', '--ca', ca, ...load);
  const text = stdout.toString();
  expect(text).toMatch(/^passed {2}GetHealthStatus describes the proxy/m);
  expect(text).toMatch(/POST \/tenant\/kms\/xks\/v1\/health, \d+ bytes\n\s+200 in \d+ ms: \{/);
  expect(text).toMatch(/5 Encrypt and Decrypt requests, 5 a second for 1 s/);
  expect(text).toMatch(/half within [\d.]+ ms, 99 % within [\d.]+ ms, all within [\d.]+ ms/);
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
