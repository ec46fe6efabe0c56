// @module-tag disk
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';
import {
  listLinks,
  listUnrelatedEntries,
  isHome,
  removeHome,
} from '../../src/home/home-contents.js';
import type { Home } from '../../src/core/home-paths.js';
import { findHome } from '../../src/home/find-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const HSM = 'hsm-aaaaaaaaaaa';
const ACCESS_KEY = 'AKIAABCDEFGHIJKLMN27';
/** The files in a home created by the first release, which has no marker file. */
const FIRST_RELEASE = [
  'secrets/installation.key',
  'secrets/root.key',
  'public/customerCA.crt',
  'public/root.crt',
  'public/AWS_CloudHSM_Root-G1.crt',
  'public/liquid_security_certificate.crt',
  'store/store.db',
  'store/store.db-wal',
  `hsms/${HSM}/softhsm2.conf`,
  `hsms/${HSM}/tokens/8ae3ee34/token.object`,
  'backups/backup-aaaaaaaaaaa.backup',
  'audit/audit.jsonl',
  'audit/audit.1.jsonl',
  `audit/${HSM}.jsonl`,
  `audit/${HSM}.jsonl.1`,
  'logs/daemon.log',
  `logs/${HSM}.log`,
];
const USERS = [
  'keyspan.yaml',
  'public/index.html',
  'secrets/.env',
  'backups/mine.backup',
  'backups/site.sql',
  'audit/2026.txt',
  'logs/app.log',
  'src/main.c',
];

function write(paths: readonly string[], root = temporaryDirectory()): Home {
  for (const path of paths) {
    mkdirSync(join(root, dirname(path)), { recursive: true });
    writeFileSync(join(root, path), '');
  }
  return findHome(root);
}

const files = (root: string): string[] =>
  readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(root.length + 1))
    .sort();

test('removes a whole home', () => {
  const home = write([...FIRST_RELEASE, 'daemon.json', 'ephemeral']);
  expect(isHome(home)).toBe(true);
  expect(removeHome(home)).toEqual([]);
  expect(() => readdirSync(home.root)).toThrow('ENOENT');
});

test("removes every file that a home's layout names", () => {
  const home = findHome(temporaryDirectory());
  const inHome = Object.values(home).filter((path) => path.startsWith(`${home.root}/`));
  const { secrets, store, hsms, backups, objects, intents, logs, audit } = home;
  const folders = [secrets, home.public, store, hsms, backups, objects, intents, logs, audit];
  const own = inHome.filter((path) => !folders.includes(path) && path !== home.config);
  const names = own.map((path) => relative(home.root, path));
  expect(names).toContain('cloudhsm-cli-history');
  expect(removeHome(write(names, home.root))).toEqual([]);
});

test.each([
  `secrets/${ACCESS_KEY}-a1B2c3/client.crt`,
  'secrets/AKIAKEYSPAN123456789012AROAAAAAAAAAAAAAAAAAA/client.key',
  'cloudhsm-cli-history',
  'restart.lock.0123456789ab.0123456789ab',
])('a leftover %s does not prevent a start, and is removed', (path) => {
  const home = write([path]);
  expect(listUnrelatedEntries(home)).toEqual([]);
  expect(removeHome(home)).toEqual([]);
});

test.each([
  `secrets/${ACCESS_KEY}`,
  `secrets/${ACCESS_KEY}/client.key`,
  `secrets/${ACCESS_KEY}/client.crt`,
  `secrets/${ACCESS_KEY}-before/credentials.csv`,
])("keeps the user's %s, although it has the name of an access key", (path) => {
  const home = write([path]);
  expect(listUnrelatedEntries(home)).toEqual(['secrets']);
  removeHome(home);
  expect(files(home.root)).toEqual([path]);
});

test("keeps the user's files in folders that have the same names as Keyspan's", () => {
  const home = write([...FIRST_RELEASE, ...USERS]);
  const kept = new Set(USERS.map((path) => path.split('/')[0] ?? ''));
  expect(removeHome(home).sort()).toEqual([...kept].sort());
  expect(files(home.root)).toEqual([...USERS].sort());
});

test.each([
  ['backups', 'backup-aaaaaaaaaaa.backup'],
  ['hsms', HSM],
  ['store', 'store.db'],
  ['secrets', 'installation.key'],
])('removes only the link if %s is one, because another home may use its files', (folder, name) => {
  const elsewhere = write([name]).root;
  const home = write(['daemon.json']);
  const path = join(home.root, folder);
  symlinkSync(relative(home.root, elsewhere), path);
  expect(listLinks(home)).toEqual([{ path, target: elsewhere }]);
  expect(removeHome(home)).toEqual([]);
  expect(readdirSync(elsewhere)).toEqual([name]);
});

test('a home can be created in an empty folder, or where its creation was interrupted', () => {
  for (const paths of [
    [],
    ['logs/daemon.log'],
    ['lost+found/x', '.gitignore'],
    ['keyspan.yaml', 'seed.yaml'],
    [...FIRST_RELEASE, 'notes.txt'],
  ]) {
    expect(listUnrelatedEntries(write(paths))).toEqual([]);
  }
  const project = write(['package.json', 'public/index.html', 'store/a.ts', 'ephemeral/a']);
  expect(isHome(project)).toBe(false);
  expect(listUnrelatedEntries(project).sort()).toEqual([
    'ephemeral',
    'package.json',
    'public',
    'store',
  ]);
  expect(listUnrelatedEntries(write(['public']))).toEqual(['public']);
});
