import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tablesHeader, tablesSource } from './tables.js';

const isSource = (name: string): boolean => /\.[ch]$/.test(name);

/** The folders and files from which the module in SoftHSM2's place is built. */
const WATCHING = /^(?:watch\/|messages\/|connection\/(?:caller|name|program|socket|timeout)\.)/;

/**
 * Copies the module's C sources into one flat folder, so that they can include each other by name,
 * and adds the generated tables. Only changed files are written, since another process may be
 * compiling.
 * @param from the source folder, with its subfolders
 * @param version the package version
 */
export function writeSources(from: string, to: string, version: string): void {
  copySources({ from, to, version }, (path) => !path.startsWith('watch/'));
}

/** Like `writeSources`, for the module in SoftHSM2's place. */
export function writeWatchSources(from: string, to: string, version: string): void {
  copySources({ from, to, version }, (path) => WATCHING.test(path));
}

function copySources(
  { from, to, version }: Record<'from' | 'to' | 'version', string>,
  isWanted: (path: string) => boolean,
): void {
  const all = readdirSync(from, { recursive: true, encoding: 'utf8' });
  const paths = all.filter(isSource).filter(isWanted);
  const read = (path: string): string => readFileSync(join(from, path), 'utf8');
  const files = new Map(paths.map((path) => [basename(path), read(path)]));
  files.set('tables.h', tablesHeader(version));
  files.set('tables.c', tablesSource());
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(to)) {
    if (isSource(name) && !files.has(name)) rmSync(join(to, name));
  }
  for (const [name, text] of files) {
    const path = join(to, name);
    if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text);
  }
}
