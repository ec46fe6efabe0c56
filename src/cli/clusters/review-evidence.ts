// The evidence of a review as a folder.
import { mkdirSync, readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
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

export function readFolder(folder: string): { files: EvidenceFile[]; problems: string[] } {
  const names = listNames(folder);
  if (names.length > LIMITS.review_files_max) {
    const message = line`${folder} has more than ${String(LIMITS.review_files_max)} files.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const [files, problems]: [EvidenceFile[], string[]] = [[], []];
  for (const name of names) {
    const path = join(folder, name);
    try {
      const status = statSync(path);
      if (!status.isFile()) throw new InputError('it is not a regular file');
      const bytes = readInputBytes(path, LIMITS.review_file_max_bytes);
      files.push({ name, text: normalizeLineEnds(decodeText(bytes)), atMs: status.mtimeMs });
    } catch (error) {
      const why =
        error instanceof InputError ? error.message : toFileError(error, path, 'read')?.reason;
      if (why === undefined) throw error;
      problems.push(`${name} was not used: ${why}.`);
    }
  }
  return { files, problems };
}

/** How the review's own reports begin, in JSON and for JUnit. An empty file has nothing to lose. */
const OWN_REPORT = /^\s*(?:\{\s*"version": *1,\s*"cluster"|<\?xml|<testsuite|$)/;

/** The paths in a folder that no report may overwrite, which are all but earlier reports. */
export function listInputs(folder: string): string[] {
  const files = tryOr(() => readFolder(folder).files, []);
  const reports = files.filter(({ text }) => OWN_REPORT.test(text)).map(({ name }) => name);
  const names = tryOr(() => listNames(folder), []).filter((name) => !reports.includes(name));
  return names.map((name) => join(folder, name));
}

/** The files get the installation's time, so that a review of the folder has the same result. */
export function saveFolder(folder: string, files: readonly EvidenceFile[]): void {
  withFile(folder, 'written', () => mkdirSync(folder, { recursive: true }));
  const other = listNames(folder).find((name) => !files.some((file) => file.name === name));
  if (other !== undefined) {
    const message = line`${folder} already has ${other}, which would be mixed with the evidence.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  for (const { name, text, atMs } of files) {
    writeOutputFile(join(folder, name), text);
    utimesSync(join(folder, name), atMs / 1_000, atMs / 1_000);
  }
}
