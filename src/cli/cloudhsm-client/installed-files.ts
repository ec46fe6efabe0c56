// The files of the client on disk, and which of them are Keyspan's to replace or remove.
import { createHash } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { withFile } from '../../core/text/input-file.js';
import { RECORD_FILE, type InstallRecord, type Layout } from './layout.js';

const FOLDERS = ['bin', 'lib', 'libexec', 'etc', 'run'];

export const digest = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** Unlike `existsSync`, this also sees a link that leads nowhere. */
export const isPresent = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/** Whether `install` wrote this file, and no package has replaced it since. */
export function isOurs(layout: Layout, record: InstallRecord | undefined, name: string): boolean {
  const recorded = record?.files[name];
  if (typeof recorded !== 'string') return recorded === null;
  return tryOr(() => digest(readFileSync(layout.path(name))), '') === recorded;
}

/** Services run as other users and log to `run`, so the modes must not depend on the umask. */
export function createFolders(layout: Layout): void {
  for (const name of ['.', ...FOLDERS]) {
    const path = layout.path(name);
    if (existsSync(path)) continue;
    withFile(path, 'written', () => mkdirSync(path, { recursive: true }));
    chmodSync(path, name === 'run' ? 0o1777 : 0o755);
  }
}

/** Replaces a file in one step, so that applications keep the library that they have loaded. */
export function replaceFile(path: string, content: string | Uint8Array, mode: number): void {
  const temporary = `${path}.${process.pid}`;
  try {
    withFile(path, 'written', () => {
      writeFileSync(temporary, content);
      chmodSync(temporary, mode);
      renameSync(temporary, path);
    });
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Removes files, then the record, and then the folders that are empty. */
export function removeFiles(layout: Layout, names: readonly string[]): void {
  for (const path of [...names, RECORD_FILE].map((name) => layout.path(name))) {
    withFile(path, 'written', () => rmSync(path, { force: true }));
  }
  for (const name of [...FOLDERS, '.']) tryOr(() => rmdirSync(layout.path(name)), undefined);
}
