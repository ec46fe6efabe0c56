import { deadlineIn, within } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { currentRevision } from '../../../store/revision.js';
import { scan } from '../../../store/scan.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue } from '../../../store/value.js';
import { decodeManifest, getContentId } from '../records/manifest.js';
import { removeAll, type RecordStore } from '../records/record-store.js';
import { partSchema, versionSchema } from '../records/schemas.js';
import type { ObjectFiles } from './object-files.js';

/** What S3's records refer to. */
export class References {
  readonly #files = new Set<string>();
  readonly #uploads = new Set<string>();
  /** each part's key in the store, and its file */
  readonly #parts: { readonly key: string; readonly file: string }[] = [];

  /** Ignores entries that refer to nothing. */
  add({ key, value }: Pick<Entry, 'key' | 'value'>): void {
    if (key.startsWith(KEYSPACE.allS3Versions)) {
      const { content } = decodeValue(value, versionSchema);
      if (content) this.#files.add(content.id);
    } else if (key.startsWith(KEYSPACE.s3Manifests)) {
      const { segments } = decodeManifest(key.slice(KEYSPACE.s3Manifests.length), value);
      for (const { file } of segments) this.#files.add(file);
    } else if (key.startsWith(KEYSPACE.allS3Uploads)) {
      this.#uploads.add(key.slice(key.lastIndexOf('\0') + 1));
    } else if (key.startsWith(KEYSPACE.allS3Parts)) {
      this.#parts.push({ key, file: decodeValue(value, partSchema).file });
    }
  }

  /** Whether an object or upload has this id. */
  hasContent(id: string): boolean {
    return this.#files.has(id) || this.#uploads.has(id);
  }

  /** Separates what is needed from the parts of uploads that have ended. */
  resolve(): { files: ReadonlySet<string>; endedParts: { key: string; file: string }[] } {
    const isLive = ({ file }: { file: string }): boolean => this.#uploads.has(getContentId(file));
    const live = this.#parts.filter(isLive).map(({ file }) => file);
    const endedParts = this.#parts.filter((part) => !isLive(part));
    return { files: new Set([...this.#files, ...live]), endedParts };
  }
}

/**
 * Deletes the files that no record refers to, and the parts of uploads that have ended. A killed
 * daemon leaves both behind. Requests may go on meanwhile, but only in this daemon: it knows
 * nothing of the files that another daemon is writing.
 * @returns the number of deleted files
 */
export async function removeOrphans(
  store: RecordStore,
  files: ObjectFiles,
  signal: AbortSignal,
): Promise<number> {
  const isIdle = (file: string): boolean => !files.isInUse(file);
  // a file that no request holds now is either in a record already, or never will be
  const candidates = (await files.list()).filter(isIdle);
  const { files: needed, endedParts } = (await findReferences(store, signal)).resolve();
  const keys = endedParts.filter(({ file }) => isIdle(file)).map(({ key }) => key);
  const orphans = candidates.filter((file) => !needed.has(file));
  await files.discard(orphans);
  await removeAll(store, keys);
  return orphans.length;
}

/**
 * A reference can move to an entry that the scan has passed, for example when an older version
 * becomes the latest. The changes made during the scan are therefore added afterwards.
 */
async function findReferences(store: RecordStore, signal: AbortSignal): Promise<References> {
  const references = new References();
  const begin = await currentRevision(store);
  for await (const entry of scan(store, KEYSPACE.s3)) {
    signal.throwIfAborted();
    references.add(entry);
  }
  const end = await currentRevision(store);
  if (end === begin) return references;
  await using watch = await store.watch(KEYSPACE.s3, begin);
  const catchUp = async (): Promise<References> => {
    for await (const { events, revision } of watch) {
      for (const event of events) if (event.type === 'put') references.add(event.entry);
      if (revision >= end) return references;
    }
    throw new Error('the watch ended early');
  };
  return await within(catchUp(), deadlineIn(LIMITS.request_timeout_ms), 'the store');
}
