// The files of the client on disk, and which of them are Keyspan's to replace or remove.
import { createHash } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { flushFolderSync, flushPathSync } from '../core/files/flush.js';
import { withFile } from '../core/text/input-file.js';
import type { InstallRecord, Layout } from './layout.js';

export type ClientFile =
  | { readonly content: string | Uint8Array; readonly mode: number }
  | { readonly link: string };

/** Files by their path within the prefix. Only a link into the prefix may have an absolute path. */
export type ClientFiles = Readonly<Record<string, ClientFile>>;

export const digest = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** What the record holds for a file. */
export const digestFile = (file: ClientFile): string =>
  digest('link' in file ? `link to ${file.link}` : file.content);

/** Unlike `existsSync`, this also sees a link that leads nowhere. */
export const isPresent = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/** Whether `install` wrote this file, and no package has replaced it since. */
export function isOurs(layout: Layout, record: InstallRecord | undefined, name: string): boolean {
  const recorded = record?.files[name];
  const path = layout.path(name);
  const link = tryOr(() => readlinkSync(path), undefined);
  // `uninstall` may run as root, so a record must not make it remove files elsewhere
  if (!layout.contains(path) && !layout.contains(resolve(dirname(path), link ?? path)))
    return false;
  if (typeof recorded !== 'string') return recorded === null;
  if (link !== undefined) return digestFile({ link }) === recorded;
  return tryOr(() => digest(readFileSync(path)), '') === recorded;
}

interface Durability {
  /** whether the changes must survive a power failure */
  readonly flushes: boolean;
}

/** Services run as other users, so the mode must not depend on the umask. */
export function createFolder(path: string, { flushes }: Durability, mode = 0o755): void {
  if (existsSync(path)) return;
  createFolder(dirname(path), { flushes });
  withFile(path, 'written', () => mkdirSync(path, { recursive: true }));
  chmodSync(path, mode);
  if (flushes) flushParents([path]);
}

function flushParents(paths: readonly string[]): void {
  for (const folder of new Set(paths.map((path) => dirname(path)))) {
    withFile(folder, 'written', () => flushFolderSync(folder));
  }
}

/**
 * Replaces each file in one step, so that applications keep the library that they have loaded.
 * @param files by their absolute paths
 */
export function writeInstalledFiles(files: ClientFiles, durability: Durability): void {
  using staged = new StagedFiles(durability);
  for (const [path, file] of Object.entries(files)) staged.add(path, file);
  staged.commit();
}

const nameTemporary = (path: string): string => `${path}.${process.pid}`;

function isInPlace(path: string, file: ClientFile): boolean {
  if ('link' in file) return readlinkSync(path) === file.link;
  const found = lstatSync(path);
  const hasMode = found.isFile() && (found.mode & 0o7777) === file.mode;
  return hasMode && readFileSync(path).equals(Buffer.from(file.content));
}

/** Files that are written beside their places, so that a full disk shows before any is replaced. */
export class StagedFiles implements Disposable {
  readonly #paths: string[] = [];
  readonly #flushes: boolean;

  constructor({ flushes }: Durability) {
    this.#flushes = flushes;
  }

  add(path: string, file: ClientFile): void {
    // `up --cloudhsm` installs at each start, which must not wait for needless flushes
    if (tryOr(() => isInPlace(path, file), false)) return;
    createFolder(dirname(path), { flushes: this.#flushes });
    this.#paths.push(path);
    const temporary = nameTemporary(path);
    withFile(path, 'written', () => {
      rmSync(temporary, { force: true });
      if ('link' in file) return symlinkSync(file.link, temporary);
      writeFileSync(temporary, file.content);
      chmodSync(temporary, file.mode);
      if (this.#flushes) flushPathSync(temporary);
    });
  }

  /** Moves them into place, in the order in which they were added. */
  commit(): void {
    for (const path of this.#paths) {
      withFile(path, 'written', () => renameSync(nameTemporary(path), path));
    }
    if (this.#flushes) flushParents(this.#paths);
  }

  [Symbol.dispose](): void {
    for (const path of this.#paths) tryOr(() => rmSync(nameTemporary(path)), undefined);
  }
}

/** Removes files in the given order, and the folders within the prefix that this leaves empty. */
export function removeFiles(layout: Layout, names: readonly string[]): void {
  const removed: string[] = [];
  for (const path of names.map((name) => layout.path(name))) {
    withFile(path, 'written', () => rmSync(path, { force: true }));
    removed.push(path);
    for (let folder = dirname(path); layout.contains(folder); folder = dirname(folder)) {
      if (!removeIfEmpty(folder)) break;
      removed.push(folder);
    }
  }
  if (layout.flushes) flushParents(removed);
}

export const removeIfEmpty = (folder: string): boolean =>
  tryOr(() => (rmdirSync(folder), true), false);
