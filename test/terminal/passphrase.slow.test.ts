import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { Outcome } from '../support/daemon/command.js';
import { useCommands } from '../support/daemon/everyday.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { eventually } from '../support/daemon/daemon-fixture.js';

const SECRET = 'schöne Grüße';
const mark = '\ufeff';
const utf16 = Buffer.from(`${mark}${SECRET}\r\n`, 'utf16le');
const latin1 = Buffer.from(SECRET, 'latin1');
/** Reads a passphrase file the way Keyspan 0.1.0 did. */
const readLegacyPassphrase = (bytes: Buffer): string =>
  bytes.toString('utf8').split(/\r?\n/, 1)[0] ?? '';

const { daemon, home, path } = useCommands();
const FILE = path('exported');
let id: string;
beforeAll(async () => {
  ({ id } = await eventually(async () => {
    const { backups } = await callOperator(daemon.home, 'BackupList');
    return backups.find(({ state }) => state === 'READY');
  }, 'the first backup'));
});
afterEach(() => rmSync(FILE, { force: true }));

function run(verb: 'export' | 'import', bytes: Buffer, by: 'file' | 'pipe'): Promise<Outcome> {
  const words = ['backup', verb, ...(verb === 'export' ? [id, '-o'] : []), FILE];
  if (by === 'pipe') return quickKeyspan(words, { home, input: bytes });
  writeFileSync(path('passphrase'), bytes);
  return quickKeyspan([...words, '--passphrase-file', path('passphrase')], { home });
}

test.each([
  ['as it is', Buffer.from(SECRET)],
  ['with a trailing newline', Buffer.from(`${SECRET}\n`)],
  ['with a CRLF line ending and a second line', Buffer.from(`${SECRET}\r\nof the tests\r\n`)],
  ['with a CR line ending', Buffer.from(`${SECRET}\r`)],
  ['with a byte order mark', Buffer.from(`${mark}${SECRET}\n`)],
  ['in UTF-16', utf16],
])('a passphrase %s equals the same one in other encodings', async (_, bytes) => {
  expect(await run('export', bytes, 'file')).toMatchObject({ code: 0, stderr: '' });
  await callOperator(daemon.home, 'BackupImport', { path: FILE, passphrase: SECRET });
  for (const by of ['file', 'pipe'] as const) {
    expect(await run('import', bytes, by)).toMatchObject({ code: 0, stderr: '' });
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
    const passphrase = readLegacyPassphrase(bytes);
    await callOperator(daemon.home, 'BackupExport', { id, path: FILE, passphrase });
    expect(await run('import', bytes, 'file')).toMatchObject({ code: 0, stderr: '' });
  });
});

test.each([
  ['UTF-16LE', Buffer.from(`${SECRET}\r\n`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`${SECRET}\r\n`, 'utf16le').swap16()],
])('%s without a mark opens an existing backup, but makes no new one', async (_, bytes) => {
  expect((await run('export', bytes, 'file')).stderr).toContain('save it as UTF-8');
  await callOperator(daemon.home, 'BackupExport', { id, path: FILE, passphrase: SECRET });
  for (const by of ['file', 'pipe'] as const) {
    expect(await run('import', bytes, by)).toMatchObject({ code: 0, stderr: '' });
  }
});

test('a new backup needs a readable passphrase', async () => {
  for (const by of ['file', 'pipe'] as const) {
    const { code, stderr } = await run('export', latin1, by);
    expect([code, existsSync(FILE)]).toEqual([252, false]);
    expect(stderr).toContain('line 1 is not UTF-8');
  }
});

test('refuses two lines that differ, without waiting for the pipe to close', async () => {
  const twice = Buffer.from(`${SECRET}\n${SECRET}\n`);
  expect(await run('export', twice, 'pipe')).toMatchObject({ code: 0 });
  const others = Buffer.from(`${SECRET}\nanother one\n`);
  expect((await run('export', others, 'pipe')).stderr).toContain('do not match');
});

test.each([
  ['no input', '', 'pipe', /no terminal to ask for the passphrase\. Use --passphrase-file/],
  ['one piped line', `${SECRET}\n`, 'pipe', /only once\. .* two lines, or use --passphrase-file/],
  ['an unfinished line', SECRET, 'pipe', /only once/],
  ['a short piped line', 'short\n', 'pipe', /standard input is too short\. .* 8 to 1024/],
  ['an empty file', '', 'file', /first line of --passphrase-file \S+passphrase is empty/],
  ['a short file', 'short\n', 'file', /--passphrase-file \S+ is too short\. .* 8 to 1024/],
  ['a long file', 'x'.repeat(1_025), 'file', /--passphrase-file \S+ is too long/],
] as const)('export says what is wrong with %s', async (_, content, by, message) => {
  const { code, stderr } = await run('export', Buffer.from(content), by);
  expect([code, existsSync(FILE)]).toEqual([252, false]);
  expect(stderr).toMatch(message);
});
