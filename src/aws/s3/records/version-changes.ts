// Plans changes to the versions of one key (src/aws/s3/DESIGN.md, "Records"). Pure.
import { randomBytes } from 'node:crypto';
import type { Write } from '../../../core/commit.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { entryKey } from './listing.js';
import { put, remove } from './record-store.js';
import type { Content, Version } from './schemas.js';

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

/** A version as it was read. */
export interface StoredVersion {
  readonly version: Version;
  /** its key in the store */
  readonly path: string;
  readonly modRevision: number;
}

export interface VersionChange {
  readonly writes: readonly Write[];
  /** the older versions that the change depends on */
  readonly read?: readonly (StoredVersion | undefined)[];
  /** the version that the change adds, deletes or updates */
  readonly subject?: Version | undefined;
  /** the version that is gone afterwards */
  readonly dropped?: Version | undefined;
}

export const NULL_VERSION = 'null';
const SEQUENCE_DIGITS = 12;
const SEQUENCE_MAX = 16 ** SEQUENCE_DIGITS - 1;
const formatSequence = (value: number): string => value.toString(16).padStart(SEQUENCE_DIGITS, '0');

/** A unique id that begins with its sequence, so that it says where its entry is. */
export const newOrderedId = (sequence: number): string =>
  formatSequence(sequence) + randomBytes(10).toString('hex');
export const isOrderedId = (id: string): boolean => /^[0-9a-f]{32}$/.test(id);

/** Where the version with this id is, or was, among the versions of its key. */
export function findSequence(id: string, latest: Version | undefined): number | undefined {
  if (id !== NULL_VERSION) return Number.parseInt(id.slice(0, SEQUENCE_DIGITS), 16);
  return latest?.id === NULL_VERSION ? latest.sequence : latest?.nullSequence;
}

/** Newer versions sort first. */
export const toSuffix = (sequence: number): string => formatSequence(SEQUENCE_MAX - sequence);

export const latestPath = ({ bucket, key }: ObjectName): string =>
  entryKey(KEYSPACE.s3Versions(bucket), key);
export const olderPath = (name: ObjectName, sequence: number): string =>
  latestPath(name) + toSuffix(sequence);

interface Addition {
  readonly name: ObjectName;
  readonly latest: StoredVersion | undefined;
  /** absent for a delete marker */
  readonly content: Content | undefined;
  readonly modifiedAt: number;
}

/** Adds a version with an id of its own, and keeps all others. */
export function addVersion({ name, latest, content, modifiedAt }: Addition): VersionChange {
  const sequence = nextSequence(latest);
  const nullSequence = findSequence(NULL_VERSION, latest?.version);
  const subject = { id: newOrderedId(sequence), sequence, modifiedAt, content, nullSequence };
  return { subject, writes: [put(latestPath(name), subject), ...demote(name, latest)] };
}

/** Adds the version `null`, in place of the one that had this id. */
export function addNullVersion(
  { name, latest, content, modifiedAt }: Addition,
  replaced: StoredVersion | undefined,
): VersionChange {
  const subject = { id: NULL_VERSION, sequence: nextSequence(latest), modifiedAt, content };
  const writes = [put(latestPath(name), subject)];
  if (replaced === latest) return { subject, writes, dropped: replaced?.version };
  writes.push(...demote(name, latest), ...(replaced ? [remove(replaced.path)] : []));
  return { subject, writes, dropped: replaced?.version, read: [replaced] };
}

/** Real time, so that a sequence is not used again after its version was deleted. */
const nextSequence = (latest: StoredVersion | undefined): number =>
  Math.max(Date.now(), (latest?.version.sequence ?? 0) + 1);

function demote(name: ObjectName, latest: StoredVersion | undefined): Write[] {
  if (!latest) return [];
  const { version } = latest;
  return [put(olderPath(name, version.sequence), { ...version, nullSequence: undefined })];
}

/** @param next the newest of the older versions, which becomes the latest */
export function removeLatest(latest: StoredVersion, next?: StoredVersion): VersionChange {
  const { version, path } = latest;
  const removal = { subject: version, dropped: version };
  if (!next) return { ...removal, writes: [remove(path)] };
  const nullSequence = next.version.id === NULL_VERSION ? undefined : version.nullSequence;
  const writes = [put(path, { ...next.version, nullSequence }), remove(next.path)];
  return { ...removal, writes, read: [next] };
}

export function removeOlder(older: StoredVersion, latest: StoredVersion): VersionChange {
  const { version, path } = older;
  const writes = [remove(path)];
  if (version.id === NULL_VERSION) {
    writes.push(put(latest.path, { ...latest.version, nullSequence: undefined }));
  }
  return { subject: version, dropped: version, writes, read: [older] };
}
