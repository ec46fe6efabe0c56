import { joinParts, type CommitPart } from '../../../core/commit.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue } from '../../../store/value.js';
import type { WriteCondition } from '../formats/preconditions.js';
import { useBucket, type Bucket, type BucketRecords } from './buckets.js';
import { listPage, type ListQuery, type ListSource, type Page } from './listing.js';
import { findManifest, type Manifest } from './manifest.js';
import {
  commitOnly,
  decodeOnce,
  put,
  remove,
  unchanged,
  type DropFiles,
  type RecordStore,
} from './record-store.js';
import { versionSchema, type Content, type Encryption, type Version } from './schemas.js';
import {
  addNullVersion,
  addVersion,
  findSequence,
  latestPath,
  NULL_VERSION,
  olderPath,
  removeLatest,
  removeOlder,
  toSuffix,
  type ObjectName,
  type StoredVersion,
  type VersionChange,
} from './version-changes.js';

/** An object key in a bucket that exists. */
export interface Target {
  readonly bucket: Bucket;
  readonly key: string;
}

const toName = ({ bucket, key }: Target): ObjectName => ({ bucket: bucket.name, key });

export interface ListedVersion {
  readonly key: string;
  readonly version: Version;
  readonly isLatest: boolean;
}

interface ChangeOptions {
  readonly modifiedAt: number;
  readonly condition?: WriteCondition | undefined;
}

interface CommitOptions {
  /** is committed together with the change */
  readonly other?: CommitPart | undefined;
  /** of the data key that the change stores */
  readonly encryption?: Encryption | undefined;
}

/** The result of a committed change. */
export interface Changed {
  /** the version that was added or deleted, if any */
  readonly version: Version | undefined;
  /** the files that no record refers to any more */
  readonly unused: readonly string[];
}

type Plan = (bucket: Bucket, latest: StoredVersion | undefined) => Promise<VersionChange>;

const decode = ({ key, value, modRevision }: Entry): StoredVersion => ({
  version: decodeValue(value, versionSchema),
  path: key,
  modRevision,
});
const decodeRepeated = decodeOnce(decode);

const readListed = (entry: Entry, { key, suffix }: { key: string; suffix: string }) => ({
  key,
  version: decode(entry).version,
  isLatest: suffix === '',
});

/** The versions of objects. Each change is one commit. */
export class VersionRecords {
  readonly #store: RecordStore;
  readonly #buckets: BucketRecords;
  readonly #dropFiles: DropFiles;
  readonly #turns = new KeyedQueue();

  constructor(store: RecordStore, buckets: BucketRecords, dropFiles = commitOnly) {
    this.#store = store;
    this.#buckets = buckets;
    this.#dropFiles = dropFiles;
  }

  /** @param id absent for the latest version */
  async find(target: Target, id?: string): Promise<Version | undefined> {
    const name = toName(target);
    const latest = await this.#get(latestPath(name));
    if (id === undefined) return latest?.version;
    // the version may have become the latest between the two reads
    const found = (await this.#locate(name, id, latest)) ?? (await this.#get(latestPath(name)));
    return found?.version.id === id ? found.version : undefined;
  }

  findManifest(content: Content): Promise<Manifest | undefined> {
    return findManifest(this.#store, content);
  }

  /** The latest versions that are not delete markers. */
  listObjects(bucket: string, query: ListQuery): Promise<Page<ListedVersion>> {
    const read: ListSource<ListedVersion>['read'] = (entry, name) => {
      const listed = readListed(entry, name);
      return listed.version.content && listed;
    };
    const source = { base: KEYSPACE.s3Versions(bucket), read, isFirstOnly: true };
    return listPage(this.#store, source, query);
  }

  /** @param afterId the version of the marker's key at which the previous page ended */
  async listVersions(
    bucket: string,
    query: ListQuery,
    afterId?: string,
  ): Promise<Page<ListedVersion>> {
    const source = { base: KEYSPACE.s3Versions(bucket), read: readListed };
    const latest = afterId && (await this.#store.get(latestPath({ bucket, key: query.marker })));
    if (!latest) return await listPage(this.#store, source, query);
    // a client that deletes what it lists makes an older version the latest, whose entry is first
    const { version } = decode(latest);
    const sequence = findSequence(afterId, version) ?? version.sequence + 1;
    const first = version.sequence < sequence ? [latest] : [];
    const afterSuffix = toSuffix(sequence);
    return await listPage(this.#store, { ...source, first, afterSuffix }, query);
  }

  /** @param part ends the multipart upload, and is committed together with the new version */
  add(
    target: Target,
    content: Content,
    options: ChangeOptions & { readonly part?: CommitPart },
  ): Promise<Changed> {
    const name = toName(target);
    const plan: Plan = (bucket, latest) => {
      options.condition?.(latest?.version.content);
      return this.#planAddition(bucket, { name, latest, content, modifiedAt: options.modifiedAt });
    };
    // the record of a multipart upload has its data key already, and was checked with it
    const encryption = options.part ? undefined : content.encryption;
    return this.#change(target, plan, { other: options.part, encryption });
  }

  /** Deletes a version, or without `id` the object: by a delete marker if it has versions. */
  delete(
    target: Target,
    { id, condition, modifiedAt }: ChangeOptions & { readonly id: string | undefined },
  ): Promise<Changed> {
    const name = toName(target);
    return this.#change(target, async (bucket, latest) => {
      const found = id === undefined ? latest : await this.#locate(name, id, latest);
      condition?.(found?.version.content);
      if (id === undefined && bucket.versioning) {
        return await this.#planAddition(bucket, { name, latest, content: undefined, modifiedAt });
      }
      if (!latest || !found) return { writes: [] };
      if (found !== latest) return removeOlder(found, latest);
      const { entries } = await this.#store.range(latest.path, { after: latest.path, limit: 1 });
      return removeLatest(latest, entries.map(decode)[0]);
    });
  }

  /**
   * Changes the tags or the encryption of a version.
   * @returns false if the version has been deleted or replaced
   */
  async update(
    target: Target,
    known: Version,
    fields: Partial<Pick<Content, 'tags' | 'encryption'>>,
  ): Promise<boolean> {
    const name = toName(target);
    const plan: Plan = async (_, latest) => {
      const found = await this.#locate(name, known.id, latest);
      const content = found?.version.content;
      if (!found || !content || content.id !== known.content?.id) return { writes: [] };
      const subject = { ...found.version, content: { ...content, ...fields } };
      return { subject, writes: [put(found.path, subject)], read: [found] };
    };
    const { version } = await this.#change(target, plan, { encryption: fields.encryption });
    return version !== undefined;
  }

  async #get(path: string): Promise<StoredVersion | undefined> {
    const entry = await this.#store.get(path);
    return entry && decodeRepeated(entry);
  }

  async #locate(name: ObjectName, id: string, latest: StoredVersion | undefined) {
    if (!latest || latest.version.id === id) return latest;
    const sequence = findSequence(id, latest.version);
    const older = sequence === undefined ? undefined : await this.#get(olderPath(name, sequence));
    return older?.version.id === id ? older : undefined;
  }

  async #planAddition(bucket: Bucket, addition: Parameters<typeof addVersion>[0]) {
    if (bucket.versioning === 'Enabled') return addVersion(addition);
    const replaced = await this.#locate(addition.name, NULL_VERSION, addition.latest);
    return addNullVersion(addition, replaced);
  }

  /** Changes of one key take turns, so that they do not conflict with each other. */
  #change(
    target: Target,
    plan: Plan,
    { other = joinParts(), encryption }: CommitOptions = {},
  ): Promise<Changed> {
    const path = latestPath(toName(target));
    const attempt = async (bucket: Bucket): Promise<Changed> => {
      const latest = await this.#get(path);
      const { writes, read = [], subject, dropped } = await plan(bucket, latest);
      if (writes.length === 0) return { version: undefined, unused: [] };
      const older = read.flatMap((one) => (one && one !== latest ? unchanged(one.path, one) : []));
      const own = { compares: [unchanged(path, latest), ...older], writes };
      const { part, unused } = await this.#drop(dropped?.content);
      const whole = joinParts(useBucket(bucket), own, part, other);
      await this.#dropFiles(unused, () => this.#store.commit(whole, encryption));
      return { version: subject, unused };
    };
    return this.#turns.run(path, () => this.#buckets.retrying(target.bucket, attempt));
  }

  async #drop(content: Content | undefined): Promise<{ part: CommitPart; unused: string[] }> {
    const { segments = [] } = (content && (await this.findManifest(content))) ?? {};
    const writes = content?.parts ? [remove(KEYSPACE.s3Manifest(content.id))] : [];
    return { part: { compares: [], writes }, unused: segments.map(({ file }) => file) };
  }
}
