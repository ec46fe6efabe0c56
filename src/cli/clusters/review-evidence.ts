// The evidence of a review as a folder.
import { readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { createFlushedFolder, flushPathSync } from '../../core/files/flush.js';
import { LIMITS } from '../../core/limits.js';
import { readInputBytes, toFileError, withFile } from '../../core/text/input-file.js';
import { decodeText, InputError, normalizeLineEnds } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import type { EvidenceFile } from '../../protocol/cloudhsm/review.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { tryOr } from '../../core/fallback.js';

const listNames = (folder: string): string[] =>
  withFile(folder, 'read', () => readdirSync(folder))
    .filter((name) => !name.startsWith('.'))
    .sort();

/** Each file is read when its text is asked for, so that only what the review uses is kept. */
export function readFolder(folder: string): EvidenceFile[] {
  const names = listNames(folder);
  if (names.length > LIMITS.review_files_max) {
    const message = line`${folder} has more than ${String(LIMITS.review_files_max)} files.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  return names.map((name) => ({
    name,
    atMs: tryOr(() => statSync(join(folder, name)).mtimeMs, 0),
    get text() {
      return readText(join(folder, name));
    },
  }));
}

/** @throws InputError */
function readText(path: string): string {
  try {
    if (!statSync(path).isFile()) throw new InputError('it is not a regular file');
    return normalizeLineEnds(decodeText(readInputBytes(path, LIMITS.review_file_max_bytes)));
  } catch (error) {
    const reason = toFileError(error, path, 'read')?.reason;
    throw reason === undefined ? error : new InputError(reason);
  }
}

/** How the review's own reports begin, in JSON and for JUnit. An empty file has nothing to lose. */
const OWN_REPORT = /^\s*(?:\{\s*"version": *1,\s*"cluster"|<\?xml|<testsuite|$)/;

/** The paths in a folder that no report may overwrite, which are all but earlier reports. */
export function listInputs(folder: string): string[] {
  const paths = tryOr(() => listNames(folder), []).map((name) => join(folder, name));
  return paths.filter((path) => !tryOr(() => OWN_REPORT.test(readText(path)), false));
}

/** The files get the installation's time, so that a review of the folder has the same result. */
export function saveFolder(folder: string, files: readonly EvidenceFile[]): void {
  withFile(folder, 'written', () => createFlushedFolder(folder));
  const other = listNames(folder).find((name) => !files.some((file) => file.name === name));
  if (other !== undefined) {
    const message = line`${folder} already has ${other}, which would be mixed with the evidence.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  for (const { name, text, atMs } of files) {
    writeOutputFile(join(folder, name), text);
    utimesSync(join(folder, name), atMs / 1_000, atMs / 1_000);
    flushPathSync(join(folder, name));
  }
}
