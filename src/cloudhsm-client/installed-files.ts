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

/** Services run as other users, so the mode must not depend on the umask. */
export function createFolder(path: string, mode = 0o755): void {
  if (existsSync(path)) return;
  createFolder(dirname(path));
  withFile(path, 'written', () => mkdirSync(path, { recursive: true }));
  chmodSync(path, mode);
}

export function writeClientFile(path: string, file: ClientFile): void {
  createFolder(dirname(path));
  if ('link' in file) withFile(path, 'written', () => symlinkSync(file.link, path));
  else replaceFile(path, file.content, file.mode);
}

/** Replaces a file in one step, so that applications keep the library that they have loaded. */
export function replaceFile(path: string, content: string | Uint8Array, mode: number): void {
  using staged = new StagedFiles();
  staged.add(path, { content, mode });
  staged.commit();
}

const nameTemporary = (path: string): string => `${path}.${process.pid}`;

/** Files that are written beside their places, so that a full disk shows before any is replaced. */
export class StagedFiles implements Disposable {
  readonly #paths: string[] = [];

  add(path: string, file: ClientFile): void {
    this.#paths.push(path);
    const temporary = nameTemporary(path);
    withFile(path, 'written', () => {
      rmSync(temporary, { force: true });
      if ('link' in file) return symlinkSync(file.link, temporary);
      writeFileSync(temporary, file.content);
      chmodSync(temporary, file.mode);
    });
  }

  /** Moves them into place, in the order in which they were added. */
  commit(): void {
    for (const path of this.#paths) {
      withFile(path, 'written', () => renameSync(nameTemporary(path), path));
    }
  }

  [Symbol.dispose](): void {
    for (const path of this.#paths) tryOr(() => rmSync(nameTemporary(path)), undefined);
  }
}

/** Removes files in the given order, and the folders within the prefix that this leaves empty. */
export function removeFiles(layout: Layout, names: readonly string[]): void {
  for (const path of names.map((name) => layout.path(name))) {
    withFile(path, 'written', () => rmSync(path, { force: true }));
    for (let folder = dirname(path); layout.contains(folder); folder = dirname(folder)) {
      if (!removeIfEmpty(folder)) break;
    }
  }
}

export const removeIfEmpty = (folder: string): boolean =>
  tryOr(() => (rmdirSync(folder), true), false);
