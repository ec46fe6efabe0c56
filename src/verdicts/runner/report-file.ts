import { appendFileSync, rmSync, truncateSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile, withFile } from '../../core/text/input-file.js';
import { decodeJson } from '../../core/text/input-json.js';
import { printable } from '../../core/text/printable-text.js';
import { validate, type Schema } from '../../protocol/schema.js';
import {
  findOutput,
  requireReplaceableOutput,
  requireWritableOutput,
  writeOutputFile,
  requireDistinct,
} from '../../terminal/file-target.js';
import { findTarget } from '../../core/files/path-target.js';
import { printError } from '../../terminal/output.js';

type Path = string | undefined;
type ReportPaths = Readonly<Partial<Record<'report' | 'junit' | 'baseline', Path>>>;

/**
 * Makes sure that reports can be written, and removes earlier ones, which a run that ends without a
 * result would otherwise seem to have written. The baseline stays, even if `report` will update it.
 * @param inputs the other files that the command reads
 * @throws FileError; KeyspanError KeyspanUsage if a report would destroy another file
 */
export function clearReports(
  { report, junit, baseline }: ReportPaths,
  inputs: readonly Path[] = [],
): void {
  requireDistinct([report, junit], inputs);
  requireDistinct([junit], [baseline]);
  const given = [report, junit].filter((path) => path !== undefined);
  for (const path of given) requireWritableOutput(path);
  const kept = baseline === undefined ? undefined : tryOr(() => findTarget(baseline), undefined);
  for (const target of given.map((path) => findOutput(path))) {
    if (target.kind !== 'file' || (kept?.kind === 'file' && kept.path === target.path)) continue;
    try {
      rmSync(target.path, { force: true });
    } catch {
      // it may be mounted into a container, or in a folder of another user
      truncateSync(target.path);
    }
  }
  for (const path of given) requireReplaceableOutput(path);
}

const countNotes = (json: unknown): number => JSON.stringify(json).split('"note":').length - 1;

/**
 * @param isComplete false if an entry may be missing only because the verdict did not get to it
 * @throws FileError; KeyspanError KeyspanRefused if that would cost the baseline a note
 */
export function writeReport(path: string, report: object, { isComplete = true } = {}): void {
  // `clearReports` has emptied every file but the baseline
  const isFile = !isComplete && findOutput(path).kind === 'file';
  const saved = isFile && tryOr(() => readJson(path), false);
  if (countNotes(saved) > countNotes(report)) {
    const message =
      `${printable(path)} was not renewed, because this incomplete result lacks entries that ` +
      'have a note. Renew it from a complete result, or delete those entries.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  writeOutputFile(path, `${JSON.stringify(report, null, 2)}\n`);
}

const readJson = (path: string): unknown =>
  readInputFile(path, LIMITS.p11_check_baseline_max_bytes, decodeJson);

/** @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read */
export function readReport<T>(
  path: string,
  schema: Schema<T>,
  of: 'check' | 'drill' | 'review',
): T {
  const toError = (reason: string): Error =>
    new KeyspanError('KeyspanUsage', `${printable(path)} is not a report of a ${of}: ${reason}`);
  return validate(schema, readJson(path), toError);
}

/**
 * Copies what people have written in a baseline to the entries of the report that may replace it.
 * @param matchers say whether a saved entry stands for a new one. The closest match comes first
 */
export function keepNotes<Saved extends { readonly note?: unknown }, Entry extends object>(
  entries: readonly Entry[],
  baseline: readonly Saved[],
  matchers: readonly ((saved: Saved, entry: Entry) => boolean)[],
): Entry[] {
  const noted = baseline.filter(({ note }) => note !== undefined);
  return entries.map((entry) => {
    const [closest] = matchers.flatMap((isSame) => noted.filter((saved) => isSame(saved, entry)));
    return closest ? { ...entry, note: closest.note } : entry;
  });
}

/** A summary that cannot be written does not fail the job, whose log has the same report. */
export function addTextToJobSummary(title: string, text: string): void {
  const path = process.env['GITHUB_STEP_SUMMARY'];
  if (!path) return;
  // in an indented block, nothing of a program's output is taken for markup
  const markdown = `\n### ${title}\n\n${text.replaceAll(/^/gm, '    ')}\n`;
  try {
    withFile(path, 'written', () => appendFileSync(path, markdown));
  } catch (error) {
    printError(error);
  }
}
