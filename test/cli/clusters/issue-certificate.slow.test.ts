import { X509Certificate } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { describeMissingTunnel } from '../../../src/cli/clusters/issue-certificate.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { AUTHORITY, certify } from '../../support/daemon/in-process-eni.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

const cert = (...words: string[]) => keyspan(['cert', ...words], { home: daemon.home.root });
const issue = (out: string, ...options: string[]) =>
  cert('issue', '--principal', 'arn:aws:iam::123456789012:root', '--out', out, ...options);

async function listValid() {
  const { certificates } = await callOperator(daemon.home, 'CertificateList');
  return certificates.filter(({ state }) => state === 'valid');
}

test('a folder that cannot be written leaves no valid certificate behind', async () => {
  const folder = temporaryDirectory();
  const file = join(folder, 'file');
  writeFileSync(file, '');
  mkdirSync(join(folder, 'installation.json'));
  const before = await listValid();
  for (const out of [file, join(file, 'below'), folder]) {
    expect((await issue(out)).code).toBeGreaterThan(0);
    expect(await listValid()).toEqual(before);
  }
  expect(readdirSync(folder)).not.toContain('client.key');
});

test('overwriting a folder warns of its old certificate, unless that is revoked', async () => {
  const folder = temporaryDirectory();
  const { serial } = JSON.parse((await issue(folder, '--json')).stdout.toString());
  expect((await issue(folder)).stderr).toContain(`keyspan cert revoke ${serial}`);
  await cert('revoke', folder);
  expect((await issue(folder)).stderr).not.toContain('Warning');
});

test.each([
  ["another program's", '{"version": 3, "packages": []}'],
  ['a list', '[1]'],
  ['not JSON', 'notes'],
])('an installation.json that is %s is kept, and nothing is issued', async (_kind, content) => {
  const folder = temporaryDirectory();
  const path = join(folder, 'installation.json');
  writeFileSync(path, content);
  const before = await listValid();
  expect((await issue(folder)).stderr).toContain('not a file that Keyspan has written');
  expect(readFileSync(path, 'utf8')).toBe(content);
  expect(await listValid()).toEqual(before);
});

test("a renewal does not guess whether the folder's address still holds", async () => {
  const folder = temporaryDirectory();
  const path = join(folder, 'installation.json');
  await issue(folder, '--endpoint', 'http://keys.internal:8000');
  const before = await listValid();
  expect(await issue(folder)).toMatchObject({
    code: 252,
    stderr: expect.stringMatching(/keys.internal:8000.*--endpoint/),
  });
  expect(await listValid()).toEqual(before);
  expect((await issue(folder, '--endpoint', 'http://keys.internal:8000')).code).toBe(0);

  // a folder of another installation is replaced as a whole
  writeFileSync(join(folder, 'customerCA.crt'), AUTHORITY.certificate);
  expect((await issue(folder)).code).toBe(0);
  expect(readFileSync(path, 'utf8')).not.toContain('keys.internal');
});

test.each([
  ['valid', () => undefined],
  ['revoked', (folder: string) => cert('revoke', folder)],
  [
    "expired, and another installation's",
    (folder: string) =>
      writeFileSync(join(folder, 'client.crt'), certify({ kmsOnly: true, issuedAtMs: 1e12 }).cert),
  ],
])('a folder keeps --kms-only if its certificate is %s', async (_, change) => {
  const folder = temporaryDirectory();
  const isLimited = async (...options: string[]) => {
    expect((await issue(folder, ...options)).code).toBe(0);
    const { subjectAltName } = new X509Certificate(readFileSync(join(folder, 'client.crt')));
    return subjectAltName?.includes('kms-only');
  };
  expect(await isLimited('--kms-only')).toBe(true);
  await Promise.resolve(change(folder));
  expect(await isLimited()).toBe(true);
  expect(await isLimited('--no-kms-only')).toBe(false);
  expect(await isLimited()).toBe(false);
});

test("another installation's certificate is kept in the folder", async () => {
  const folder = temporaryDirectory();
  const { cert: foreign } = certify();
  writeFileSync(join(folder, 'client.crt'), foreign);
  const { serialNumber } = new X509Certificate(foreign);
  const copy = join(folder, `replaced-${serialNumber}.crt`);
  expect((await issue(folder)).stderr).toContain(copy);
  expect(new X509Certificate(readFileSync(copy)).serialNumber).toBe(serialNumber);
});

test.each([
  ['https://localhost:8000', 'TLS of its own'],
  ['http://localhost:8000/keys', 'without a path'],
  ['http://me@localhost:8000', 'without a user'],
  ['localhost', 'must be http://HOST:PORT.'],
  ['http://0.0.0.0:8000', 'only for listening'],
  ['[::]:8000', 'only for listening'],
])('the endpoint %s is refused with its own reason', async (endpoint, reason) => {
  const { stderr } = await issue(temporaryDirectory(), '--endpoint', endpoint);
  expect(stderr).toContain(reason);
});

test('without a tunnel, the note says what is closed and how to open it', () => {
  expect(describeMissingTunnel([])).toContain('Only this machine');
  expect(describeMissingTunnel([{ listener: 'websocket' }])).toContain('cannot reach the tunnel');
});
