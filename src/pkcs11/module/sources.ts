import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tablesHeader, tablesSource } from './tables.js';

const isSource = (name: string): boolean => /\.[ch]$/.test(name);

/**
 * Copies the module's C sources into one flat folder, so that they can include each other by name,
 * and adds the generated tables. Only changed files are written, since another process may be
 * compiling.
 * @param from the source folder, with its subfolders
 * @param version the package version
 */
export function writeSources(from: string, to: string, version: string): void {
  const paths = readdirSync(from, { recursive: true, encoding: 'utf8' }).filter(isSource);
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
