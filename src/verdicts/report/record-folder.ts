// Reads the folder of `--reports` as one record.
import { readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { withFile } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import type { Gap, OwnRecord } from '../../protocol/keyspan/record.js';
import { note } from '../../terminal/output.js';
import { findEvidence } from '../analysis/evidence.js';
import {
  joinPermissions,
  readRecordFile,
  RECORD_SUFFIX,
  type SavedRecord,
} from '../analysis/record-file.js';
import { mergeRecords } from '../runner/merge-records.js';

type FoundRecord = SavedRecord & { readonly path: string };

/** @throws KeyspanError KeyspanRefused if there is no record, or the errors of `readRecordFile` */
export function readFolder(folder: string): OwnRecord {
  const all = listPaths(folder).map((path): FoundRecord => ({ ...readRecordFile(path), path }));
  const [first, ...others] = all;
  if (!first) {
    const message = line`${folder} has no record. Mount it at /reports, or give it to --reports.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  if (others.length > 0)
    note(`Read ${all.length} records, of which ${all.filter(isIdle).length} saw no application.`);
  const record = mergeRecords([first.record, ...others.map((other) => other.record)]);
  return {
    record: { ...record, gaps: [...record.gaps, ...findIdleRuns(all)] },
    permissions: joinPermissions(all.map(({ permissions }) => permissions)),
  };
}

/** CI systems put the files of each job in a folder of their own. */
const listPaths = (folder: string): string[] =>
  withFile(folder, 'read', () =>
    statSync(folder).isDirectory()
      ? readdirSync(folder, { recursive: true, encoding: 'utf8' })
          .filter((name) => name.endsWith(RECORD_SUFFIX))
          .map((name) => join(folder, name))
      : [folder],
  ).sort();

function isIdle({ record }: SavedRecord): boolean {
  const { hasCalls, hasRequests } = findEvidence(record);
  return !hasCalls && !hasRequests;
}

/** A job may start after all others have ended, so only the records of one folder are compared. */
const findIdleRuns = (all: readonly FoundRecord[]): Gap[] =>
  [...Map.groupBy(all, ({ path }) => dirname(path)).values()].flatMap(findIdleRun);

/**
 * An earlier run is no evidence for one that never reached Keyspan. An idle machine is harmless
 * if another installation has seen an application since its start.
 */
function findIdleRun(all: readonly FoundRecord[]): Gap[] {
  const newest = all.reduce((a, b) => (b.beganAtMs > a.beganAtMs ? b : a));
  const used = all.filter((saved) => !isIdle(saved));
  const isStale =
    used.length > 0 && used.every(({ changedAtMs }) => changedAtMs < newest.beganAtMs);
  return isStale ? [{ kind: 'idle-installation', subject: newest.path, count: 1 }] : [];
}
