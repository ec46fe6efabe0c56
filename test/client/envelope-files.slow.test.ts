import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decryptFile, encryptFile } from '../../src/client/client.js';
import { packageFile } from '../../src/core/package-file.js';
import { startKeyspan } from '../../src/testing/testing.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const CONTENT = randomBytes(200_000);
let keyspan;
let kms;
let keyId: string;

beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1 });
  ({ kms } = await keyspan.client());
  keyId = (await kms.createKey()).KeyId;
});
afterAll(() => keyspan?.stop());

function prepare() {
  const folder = temporaryDirectory();
  const [plain, sealed, target] = ['plain', 'sealed', 'target'].map((name) => join(folder, name));
  writeFileSync(plain, CONTENT);
  writeFileSync(target, 'precious', { mode: 0o600 });
  return { folder, plain, sealed, target };
}

test.each([
  ['an object', (tenant) => ({ tenant })],
  ['a Map', (tenant) => new Map([['tenant', tenant]])],
  ['an object without a prototype', (tenant) => Object.assign(Object.create(null), { tenant })],
  ["another realm's object", (tenant) => runInNewContext('({ tenant })', { tenant })],
  ["another realm's Map", (tenant) => runInNewContext('new Map([["tenant", tenant]])', { tenant })],
])('%s binds a file to its tenant', async (_, toContext) => {
  const { plain, sealed, target } = prepare();
  await encryptFile(kms, plain, sealed, { keyId, context: toContext('a') });
  const foreign = decryptFile(kms, sealed, target, { context: toContext('b') });
  await expect(foreign).rejects.toMatchObject({
    code: 'InvalidCiphertextException',
    message: expect.stringContaining('value of tenant'),
  });
  await decryptFile(kms, sealed, target, { context: { tenant: 'a' } });
  expect(readFileSync(target).equals(CONTENT)).toBe(true);
  expect(statSync(target).mode & 0o777).toBe(0o600);
});

test('the command ends after a refusal, although its input stays open', async () => {
  const words = [packageFile('dist/cli/keyspan.cjs'), 'encrypt', '-', '--key', 'none'];
  const command = spawn(process.execPath, [...words, '--home', keyspan.home]);
  expect(await once(command, 'exit')).toEqual([254, null]);
});

test('a file without a context says how to give it one', async () => {
  const { plain, sealed, target } = prepare();
  await encryptFile(kms, plain, sealed, { keyId });
  const refused = decryptFile(kms, sealed, target, { context: { tenant: 'a' } });
  await expect(refused).rejects.toThrow(/decrypt it without a context, and encrypt it again/);
});

test.each([
  ['ENOENT', ({ folder, target }) => encryptFile(kms, join(folder, 'none'), target, { keyId })],
  [
    'NotFoundException',
    ({ plain, target }) => encryptFile(kms, plain, target, { keyId: 'alias/x' }),
  ],
  ['KeyspanUsage', ({ plain, folder }) => encryptFile(kms, plain, folder, { keyId })],
  ['KeyspanFileFormat', ({ sealed, target }) => decryptFile(kms, sealed, target)],
])('a failure with %s leaves the folder as it was', async (code, fail) => {
  const files = prepare();
  await encryptFile(kms, files.plain, files.sealed, { keyId });
  truncateSync(files.sealed, 150_000);
  await expect(fail(files)).rejects.toMatchObject({ code });
  expect(readFileSync(files.target, 'utf8')).toBe('precious');
  expect(readdirSync(files.folder).sort()).toEqual(['plain', 'sealed', 'target']);
});
