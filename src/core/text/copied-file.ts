// The daemon reads a temporary copy of input that has no file of its own, such as a pipe. Relative
// paths in such input start at the user's working directory, which a file beside the copy names.
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { tryOr } from '../fallback.js';

const SUFFIX = '.keyspan-folder';

export function writeCopy(path: string, content: string | Uint8Array): void {
  writeFileSync(path, content, { mode: 0o600 });
  writeFileSync(path + SUFFIX, process.cwd());
}

/** The folder at which the relative paths in a file start. */
export const findBaseFolder = (path: string): string =>
  tryOr(() => readFileSync(path + SUFFIX, 'utf8'), dirname(path));
