import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import type { Outcome } from '../../support/daemon/command.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const SECRET = 'schöne Grüße';
const mark = '\ufeff';
const utf16 = Buffer.from(`${mark}${SECRET}\r\n`, 'utf16le');
const latin1 = Buffer.from(SECRET, 'latin1');
/** Reads a passphrase file the way Keyspan 0.1.0 did. */
const readLegacyPassphrase = (bytes: Buffer): string =>
  bytes.toString('utf8').split(/\r?\n/, 1)[0] ?? '';

/** the passphrase that the backup file was encrypted with */
let backupPassphrase = '';
const installation = useFakeInstallation((action, params) => {
  if (
    action === 'BackupImport' &&
    (params as { passphrase: string }).passphrase !== backupPassphrase
  ) {
    return { error: { code: 'KeyspanBackupRefused', message: 'encrypted with another' } };
  }
  return { id: 'backup-a', cluster: 'c', created: 'then' };
});

async function run(command: string, bytes: Buffer, by: 'file' | 'pipe'): Promise<Outcome> {
  const words = command.split(' ');
  installation.calls.length = 0;
  if (by === 'pipe')
    return await quickKeyspan(['backup', ...words], { home: installation.home.root, input: bytes });
  const file = installation.path('passphrase');
  writeFileSync(file, bytes);
  const all = ['backup', ...words, '--passphrase-file', file];
  return await quickKeyspan(all, { home: installation.home.root });
}
const given = (): unknown[] =>
  installation.calls.map(({ params }) => (params as { passphrase?: string }).passphrase);

test.each([
  ['as it is', Buffer.from(SECRET)],
  ['with a trailing newline', Buffer.from(`${SECRET}\n`)],
  ['with a CRLF line ending and a second line', Buffer.from(`${SECRET}\r\nof the tests\r\n`)],
  ['with a CR line ending', Buffer.from(`${SECRET}\r`)],
  ['with a byte order mark', Buffer.from(`${mark}${SECRET}\n`)],
  ['in UTF-16', utf16],
])('a passphrase %s equals the same one in other encodings', async (_, bytes) => {
  expect(await run('export backup-a -o x', bytes, 'file')).toMatchObject({ code: 0, stderr: '' });
  expect(given()).toEqual([SECRET]);
  backupPassphrase = SECRET;
  for (const by of ['file', 'pipe'] as const) {
    expect(await run('import x', bytes, by)).toMatchObject({ code: 0, stderr: '' });
    expect(given()).toEqual([SECRET]);
  }
});

describe('a passphrase file of Keyspan 0.1.0 still works', () => {
  test.each([
    ['with a byte order mark', Buffer.from(`${mark}${SECRET}\n`)],
    ['that is long enough only with its byte order mark', Buffer.from(`${mark}seven77\n`)],
    ['with a CR line ending', Buffer.from(`${SECRET}\r`)],
    ['in UTF-16', utf16],
    ['in a legacy code page', latin1],
  ])('%s', async (_, bytes) => {
    backupPassphrase = readLegacyPassphrase(bytes);
    expect(await run('import x', bytes, 'file')).toMatchObject({ code: 0, stderr: '' });
  });
});

test('a new backup needs a readable passphrase', async () => {
  for (const by of ['file', 'pipe'] as const) {
    const { code, stderr } = await run('export backup-a -o x', latin1, by);
    expect([code, given()]).toEqual([252, []]);
    expect(stderr).toContain('line 1 is not UTF-8');
  }
});

test('refuses two lines that differ, without waiting for the pipe to close', async () => {
  const twice = Buffer.from(`${SECRET}\n${SECRET}\n`);
  expect(await run('export backup-a -o x', twice, 'pipe')).toMatchObject({ code: 0 });
  const others = Buffer.from(`${SECRET}\nanother one\n`);
  expect((await run('export backup-a -o x', others, 'pipe')).stderr).toContain('do not match');
});
