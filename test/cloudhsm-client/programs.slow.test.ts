// Which files `install` writes, replaces and removes. These tests need no daemon.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { COMPONENTS } from '../../src/cloudhsm-client/components.js';
import {
  install as runInstall,
  uninstall,
  writeClient,
} from '../../src/cloudhsm-client/install.js';
import { digest } from '../../src/cloudhsm-client/installed-files.js';
import { writeClientFile } from '../support/pkcs11/client-file.js';
import { Layout, RECORD_FILE } from '../../src/cloudhsm-client/layout.js';
import { KeyspanError } from '../../src/core/errors.js';
import { provideArtifact } from '../../src/native-files/lookup.js';
import { FileError } from '../../src/core/text/input-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const LIBRARY = 'lib/libcloudhsm_pkcs11.so';
const endpoint = 'http://127.0.0.1:1';
let layout: Layout;

beforeEach(() => {
  layout = new Layout(join(temporaryDirectory(), 'cloudhsm'));
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockReturnValue(true);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const install = (): ReturnType<typeof writeClient> =>
  writeClient(layout, { prefix: layout.prefix, endpoint });

function writeFiles(files: Readonly<Record<string, string>>): void {
  for (const [name, content] of Object.entries(files))
    writeClientFile(layout.path(name), { content, mode: 0o644 });
}

const formatRecord = (files: object): string => JSON.stringify({ version: 1, endpoint, files });

test('the library is a copy of the packaged one, so it needs no compiler', async () => {
  const packaged = readFileSync(await provideArtifact('client'));
  vi.stubEnv('PATH', temporaryDirectory());
  expect((await install()).missing).not.toHaveProperty('pkcs11');
  expect(readFileSync(layout.path(LIBRARY)).equals(packaged)).toBe(true);
});

test('an installation of 0.3.0 gets new programs and components, and keeps its configuration', async () => {
  const config = 'etc/cloudhsm-pkcs11.cfg';
  const record = formatRecord({ [config]: null, [LIBRARY]: digest('old') });
  writeFiles({ [config]: 'edited', [LIBRARY]: 'old', [RECORD_FILE]: record });
  await install();
  expect(readFileSync(layout.path(config), 'utf8')).toBe('edited');
  expect(readFileSync(layout.path(LIBRARY), 'utf8')).not.toBe('old');
  expect(readdirSync(layout.path('bin'))).toContain('configure-openssl-provider');
  uninstall(layout);
  expect(existsSync(layout.prefix)).toBe(false);
});

test('a component that lacks something says so, and the rest is written', async () => {
  vi.spyOn(COMPONENTS.pkcs11, 'files').mockRejectedValue(
    new KeyspanError('KeyspanConfig', 'No X.'),
  );
  const stderr = vi.spyOn(process.stderr, 'write');
  expect((await install()).missing).toMatchObject({ pkcs11: 'No X.' });
  expect(stderr).toHaveBeenCalledWith('The component pkcs11 is incomplete: No X.\n');
  expect(readdirSync(layout.path('libexec'))).toContain('libkeyspan_dyn.so');
});

test('a damaged package does not replace a working client', async () => {
  await install();
  const record = readFileSync(layout.path(RECORD_FILE), 'utf8');
  vi.spyOn(COMPONENTS.dyn, 'files').mockRejectedValue(new KeyspanError('KeyspanConfig', 'No X.'));
  await expect(install()).rejects.toThrow(/^Nothing was changed, .*engine\.so .* No X\./);
  expect(readdirSync(layout.path('lib'))).toContain('libcloudhsm_openssl_engine.so');
  expect(readFileSync(layout.path(RECORD_FILE), 'utf8')).toBe(record);
});

test('a file that cannot be written leaves the earlier client whole', async () => {
  await install();
  const list = (): string[] => readdirSync(layout.prefix, { recursive: true, encoding: 'utf8' });
  const [before, record] = [list(), readFileSync(layout.path(RECORD_FILE), 'utf8')];
  // fails late, as a full disk would: its temporary name is too long
  const files = { [`lib/${'x'.repeat(255)}`]: { content: '', mode: 0o644 } };
  vi.spyOn(COMPONENTS.pkcs11, 'files').mockResolvedValue(files);
  await expect(install()).rejects.toThrow('xxx');
  expect(list().sort()).toEqual(before.sort());
  expect(readFileSync(layout.path(RECORD_FILE), 'utf8')).toBe(record);
});

test('a prefix that the user may not write to leads to --prefix or sudo', async () => {
  // a real folder would not stop root
  vi.spyOn(COMPONENTS.dyn, 'files').mockRejectedValue(new FileError('/opt', 'written', 'EACCES'));
  await expect(runInstall({ prefix: layout.prefix, endpoint })).rejects.toThrow(/--prefix.*sudo/);
});

test("a component's files and links go away when it no longer lists them", async () => {
  const elsewhere = join(temporaryDirectory(), 'cloudhsm.so');
  vi.spyOn(COMPONENTS.pkcs11, 'files').mockResolvedValueOnce({
    'share/one/file': { content: 'a', mode: 0o644 },
    [elsewhere]: { link: layout.path(LIBRARY) },
  });
  await install();
  expect(readlinkSync(elsewhere)).toBe(layout.path(LIBRARY));
  await install();
  expect([existsSync(layout.path('share')), existsSync(elsewhere)]).toEqual([false, false]);
});

test('a record cannot make uninstall remove a file outside the prefix', () => {
  const outside = `${layout.prefix}-other`;
  writeFileSync(outside, 'kept');
  const files = { [outside]: digest('kept'), '../cloudhsm-other': digest('kept') };
  writeFiles({ [RECORD_FILE]: formatRecord(files) });
  uninstall(layout);
  expect(existsSync(outside)).toBe(true);
});

test("AWS's real client is neither overwritten nor removed", async () => {
  const real = new Layout(temporaryDirectory());
  for (const folder of ['bin', 'etc']) mkdirSync(real.path(folder));
  const files = {
    'bin/cloudhsm-cli': 'the digest of an earlier install',
    'etc/cloudhsm-cli.cfg': null,
  };
  for (const name of Object.keys(files)) writeFileSync(real.path(name), "AWS's");
  const options = { prefix: real.prefix, endpoint };
  await expect(runInstall(options)).rejects.toThrow("may be AWS's real client");
  writeFileSync(
    real.path('etc/keyspan.json'),
    JSON.stringify({ version: 1, endpoint: '-', files }),
  );
  await expect(runInstall(options)).rejects.toThrow("may be AWS's real client");
  uninstall(options);
  const left = readdirSync(real.prefix, { recursive: true, encoding: 'utf8' });
  expect(left.sort()).toEqual(['bin', 'bin/cloudhsm-cli', 'etc', 'etc/cloudhsm-cli.cfg']);
});
