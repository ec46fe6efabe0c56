// Reads the folders of `--reports` as one record.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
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

export type Folders = readonly [string, ...string[]];
type FoundRecord = SavedRecord & { readonly path: string };

/**
 * Each folder is judged for outdated records alone, because an idle shard may start after all the
 * others have ended.
 * @throws KeyspanError KeyspanRefused if a folder has no record, or the errors of `readRecordFile`
 */
export function readFolders([folder, ...further]: Folders): OwnRecord {
  const [ofFirst, ofOthers] = [readFolder(folder), further.map(readFolder)];
  const [first, ...others] = [...ofFirst, ...ofOthers.flat()];
  const all = [first, ...others];
  if (others.length > 0)
    note(`Read ${all.length} records, of which ${all.filter(isIdle).length} saw no application.`);
  const record = mergeRecords([first.record, ...others.map((other) => other.record)]);
  const idleRuns = [ofFirst, ...ofOthers].flatMap(findIdleRun);
  return {
    record: { ...record, gaps: [...record.gaps, ...idleRuns] },
    permissions: joinPermissions(all.map(({ permissions }) => permissions)),
  };
}

function readFolder(folder: string): [FoundRecord, ...FoundRecord[]] {
  const [first, ...others] = listPaths(folder).map((path) => ({ ...readRecordFile(path), path }));
  if (first) return [first, ...others];
  const message = line`${folder} has no record. Mount it at /reports, or give it to --reports.`;
  throw new KeyspanError('KeyspanRefused', message);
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

/**
 * An earlier run is no evidence for one that never reached Keyspan. An idle machine or job is
 * harmless if another installation has seen an application since its start.
 */
function findIdleRun(all: readonly FoundRecord[]): Gap[] {
  const newest = all.reduce((a, b) => (b.beganAtMs > a.beganAtMs ? b : a));
  const used = all.filter((saved) => !isIdle(saved));
  const isStale =
    used.length > 0 && used.every(({ changedAtMs }) => changedAtMs < newest.beganAtMs);
  return isStale ? [{ kind: 'idle-installation', subject: newest.path, count: 1 }] : [];
}
