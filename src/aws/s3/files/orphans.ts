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

  static of(entries: Iterable<Pick<Entry, 'key' | 'value'>>): References {
    const references = new References();
    for (const entry of entries) references.add(entry);
    return references;
  }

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
 * Deletes the suspects that no record refers to, and the parts of uploads that have ended. A killed
 * daemon leaves both behind. Requests may go on meanwhile.
 * @returns the number of deleted files
 */
export async function removeOrphans(
  store: RecordStore,
  files: ObjectFiles,
  signal: AbortSignal,
): Promise<number> {
  const isIdle = (file: string): boolean => !files.isInUse(file);
  // a file that no request holds now is either in a record already, or never will be
  const suspects = [...files.listSuspects()].filter(([file]) => isIdle(file));
  const { files: needed, endedParts } = (await findReferences(store, signal)).resolve();
  for (const [file, intent] of suspects) if (needed.has(file)) await files.acquit(file, intent);

  const ended = endedParts.filter(({ file }) => isIdle(file));
  const keys = ended.map(({ key }) => key);
  const parts = ended.map(({ file }) => file).filter((file) => !needed.has(file));
  await files.drop(parts, () => removeAll(store, keys));
  const unlisted = suspects.map(([file]) => file).filter((file) => !needed.has(file));
  const orphans = [...new Set([...unlisted, ...parts])];
  await files.discard(orphans);
  return orphans.length;
}

/** Lists the files that this store knows nothing about. A newer store or a copy may need them. */
export async function listUnknownFiles(
  store: RecordStore,
  files: ObjectFiles,
  signal: AbortSignal,
): Promise<string[]> {
  const idle = (await files.list()).filter((file) => !files.isInUse(file));
  const { files: needed, endedParts } = (await findReferences(store, signal)).resolve();
  const parts = new Set(endedParts.map(({ file }) => file));
  const suspects = files.listSuspects();
  const unlisted = idle.filter((file) => ![needed, parts, suspects].some((set) => set.has(file)));
  if (unlisted.length === 0) return [];
  // requests may have deleted some in the meantime
  const present = new Set(await files.list());
  return unlisted.filter((file) => present.has(file));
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
