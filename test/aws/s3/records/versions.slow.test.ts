import * as fc from 'fast-check';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { CommitPart } from '../../../../src/core/commit.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { Intent } from '../../../../src/aws/s3/files/intents.js';
import { ObjectFiles } from '../../../../src/aws/s3/files/object-files.js';
import { removeOrphans } from '../../../../src/aws/s3/files/orphans.js';
import { BucketRecords, NEW_BUCKET, type Bucket } from '../../../../src/aws/s3/records/buckets.js';
import type { Page } from '../../../../src/aws/s3/records/listing.js';
import { newContentId, newPartFile } from '../../../../src/aws/s3/records/manifest.js';
import type { RecordStore } from '../../../../src/aws/s3/records/record-store.js';
import type { Content } from '../../../../src/aws/s3/records/schemas.js';
import { UploadRecords, type Upload } from '../../../../src/aws/s3/records/uploads.js';
import { VersionRecords, type ListedVersion } from '../../../../src/aws/s3/records/versions.js';
import { compareKeys } from '../../../../src/store/key-order.js';
import { MemoryStore } from '../../../../src/store/memory.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const attributes = {
  encryption: { type: 'SSE-S3', wrapped: new Uint8Array() },
  metadata: [],
  tags: [],
  storageClass: 'STANDARD',
} as const;
const newContent = (): Content => ({ id: newContentId(), size: 0, etag: '', ...attributes });
const NOW = { modifiedAt: 0 };
const ALL = { prefix: '', delimiter: '', marker: '', limit: 1_000 };

const idle: (lastKey: string) => Promise<void> = async () => undefined;

async function open() {
  const memory = await MemoryStore.open();
  const seen = { entries: 0, commits: [] as CommitPart[], afterRange: idle };
  const store: RecordStore = {
    get: (key) => memory.get(key),
    watch: (prefix, revision) => memory.watch(prefix, revision),
    commit: (part) => (seen.commits.push(part), memory.commit(part)),
    range: async (prefix, options) => {
      const range = await memory.range(prefix, options);
      seen.entries += range.entries.length;
      await seen.afterRange(range.entries.at(-1)?.key ?? '');
      return range;
    },
  };
  const buckets = new BucketRecords(store);
  await buckets.create('abc', { ...NEW_BUCKET, account: '1', region: 'r', createdAt: 0 });
  const bucket = (await buckets.find('abc')) as Bucket;
  const [versions, uploads] = [
    new VersionRecords(store, buckets),
    new UploadRecords(store, buckets),
  ];
  return { store, seen, buckets, bucket, versions, uploads };
}

const name = fc.string({
  unit: fc.constantFrom('a', '/', '\0', '\x01', '\u{10ffff}'),
  maxLength: 3,
});
const step = fc.record({
  does: fc.constantFrom('put', 'put', 'put', 'delete', 'delete version', 'Enabled', 'Suspended'),
  key: fc.oneof(
    fc.constant('a'),
    name.filter((one) => one !== ''),
  ),
  pick: fc.nat(),
});

test('versions and listings behave like lists in memory', async () => {
  const query = fc.record({
    prefix: fc.constantFrom('', '', 'a', '/', '\0', '\x01'),
    delimiter: fc.constantFrom('', '/', 'a/'),
    limit: fc.integer({ min: 1, max: 4 }),
  });
  const property = fc.property(
    fc.array(step, { maxLength: 60, size: 'max' }),
    query,
    async (steps, { ...wanted }) => {
      const { buckets, bucket, versions } = await open();
      /** newest first; a delete marker has no file */
      const model = new Map<string, { id: string; file?: string | undefined }[]>();
      let versioning: string | undefined;
      for (const { does, key, pick } of steps) {
        const [target, before] = [{ bucket, key }, model.get(key) ?? []];
        if (does === 'Enabled' || does === 'Suspended') {
          await buckets.update(bucket, () => ({ versioning: (versioning = does) }));
          continue;
        }
        const content = does === 'put' ? newContent() : undefined;
        const id =
          does === 'delete version' ? (before[pick % before.length]?.id ?? 'null') : undefined;
        const current = { ...target, bucket: (await buckets.find('abc')) as Bucket };
        const { version, unused } = await (content
          ? versions.add(target, content, NOW)
          : versions.delete(current, { id, ...NOW }));
        const adds = content !== undefined || (id === undefined && versioning !== undefined);
        const gone = id ?? (versioning === 'Enabled' ? undefined : 'null');
        const added = adds ? [{ id: gone ?? version?.id ?? '', file: content?.id }] : [];
        model.set(key, [...added, ...before.filter((one) => one.id !== gone)]);
        expect(unused).toEqual(before.flatMap((one) => (one.id === gone && one.file) || []));
        for (const one of model.get(key) ?? []) {
          expect((await versions.find(target, one.id))?.content?.id).toBe(one.file);
        }
      }
      const { prefix, delimiter } = wanted;
      const expected = (
        select: (all: { id: string; file?: string | undefined }[]) => { id: string }[],
      ) => {
        const keys = [...model.keys()].filter((key) => key.startsWith(prefix)).sort(compareKeys);
        const lines = keys.flatMap((key) => {
          const at = delimiter ? key.indexOf(delimiter, prefix.length) : -1;
          return select(model.get(key) ?? []).map(({ id }) =>
            at < 0 ? `${key} ${id}` : key.slice(0, at + delimiter.length),
          );
        });
        return [...new Set(lines)];
      };
      const walk = async (
        list: (marker: string, afterId?: string) => Promise<Page<ListedVersion>>,
      ) => {
        const [items, prefixes]: [string[], string[]] = [[], []];
        for (let next: Page<ListedVersion>['next'] = { marker: '' }; next;) {
          const page: Page<ListedVersion> = await list(next.marker, next.item?.version.id);
          items.push(...page.items.map(({ key, version }) => `${key} ${version.id}`));
          prefixes.push(...page.prefixes);
          ({ next } = page);
          if (next) expect(page.items.length + page.prefixes.length).toBe(wanted.limit);
        }
        return [...items, ...prefixes];
      };
      const itemsFirst = (lines: string[]) =>
        [true, false].flatMap((isItem) => lines.filter((one) => one.includes(' ') === isItem));
      expect(await walk((marker) => versions.listObjects('abc', { ...wanted, marker }))).toEqual(
        itemsFirst(expected((all) => all.slice(0, 1).filter(({ file }) => file))),
      );
      expect(
        await walk((marker, id) => versions.listVersions('abc', { ...wanted, marker }, id)),
      ).toEqual(itemsFirst(expected((all) => all)));
    },
  );
  await fc.assert(property, { numRuns: 150 });
});

test('a client that deletes each page of versions misses none', async () => {
  const { buckets, bucket, versions } = await open();
  const target = { bucket, key: 'a' };
  await versions.add(target, newContent(), NOW);
  await buckets.update(bucket, () => ({ versioning: 'Enabled' }));
  for (let count = 0; count < 6; count += 1) await versions.add(target, newContent(), NOW);
  for (let next: Page<ListedVersion>['next'] = { marker: '' }; next;) {
    const query = { ...ALL, marker: next.marker, limit: 2 };
    const page: Page<ListedVersion> = await versions.listVersions(
      'abc',
      query,
      next.item?.version.id,
    );
    for (const { version } of page.items) await versions.delete(target, { id: version.id, ...NOW });
    ({ next } = page);
  }
  expect((await versions.listVersions('abc', ALL)).items).toEqual([]);
});

test('a listing skips the contents of common prefixes', async () => {
  const { seen, bucket, versions } = await open();
  for (let at = 0; at < 2_000; at += 1) {
    await versions.add({ bucket, key: `${at % 10}/${at}` }, newContent(), NOW);
  }
  seen.entries = 0;
  const { prefixes } = await versions.listObjects('abc', { ...ALL, delimiter: '/', limit: 20 });
  expect(prefixes).toHaveLength(10);
  expect(seen.entries).toBeLessThan(60);
});

test('an object that arrives while its bucket is being deleted keeps the bucket', async () => {
  const { buckets, bucket, versions } = await open();
  const arrive = async () => void (await versions.add({ bucket, key: 'a' }, newContent(), NOW));
  await expect(buckets.delete(bucket, arrive)).rejects.toMatchObject({ code: 'BucketNotEmpty' });
  expect(await buckets.find('abc')).toBeDefined();
});

test('10,000 parts are completed and removed in commits that etcd accepts', async () => {
  const { seen, bucket, versions, uploads } = await open();
  const target = { bucket, key: 'a' };
  const record = { initiatedAt: 0, initiator: '', conditions: [], ...attributes };
  const upload = (await uploads.find(target, await uploads.create(target, record))) as Upload;
  const segments = Array.from({ length: LIMITS.s3_parts_max }, () => {
    return { file: newPartFile(upload.id), size: LIMITS.s3_body_max_bytes };
  });
  for (const [at, segment] of segments.entries()) {
    await uploads.addPart(upload, { ...segment, number: at + 1, etag: '', checksums: {}, ...NOW });
  }
  const content = { ...newContent(), id: upload.id, parts: segments.length };
  // the size of encrypted SHA-512 checksums
  const manifest = { segments, checksums: new Uint8Array(64 * segments.length + 32) };
  await uploads.complete(upload, (end) =>
    versions.add(target, content, { ...NOW, part: end(manifest) }),
  );
  expect(await uploads.removeParts(upload)).toHaveLength(segments.length);
  const { unused } = await versions.delete(target, { id: undefined, ...NOW });
  expect(unused.join()).toBe(segments.map(({ file }) => file).join());
  const sizes = seen.commits.map(({ writes }) =>
    writes.reduce(
      (sum, write) => sum + write.key.length + (write.op === 'put' ? write.value.length : 0),
      0,
    ),
  );
  expect(Math.max(...sizes)).toBeLessThan(1 << 20);
});

test('a sweep keeps the file of a version that moves while it scans', async () => {
  const { store, seen, buckets, bucket, versions } = await open();
  await buckets.update(bucket, () => ({ versioning: 'Enabled' }));
  // with the bucket's record, the latest version of `z` is the last entry of the first page
  for (let at = 0; at < LIMITS.store_range_max - 2; at += 1) {
    await versions.add({ bucket, key: `a${at}` }, newContent(), NOW);
  }
  const [target, older] = [{ bucket, key: 'z' }, newContent()];
  await versions.add(target, older, NOW);
  const { version } = await versions.add(target, newContent(), NOW);
  seen.afterRange = async (last) => {
    if (!last.endsWith('z\0')) return;
    seen.afterRange = idle;
    await versions.delete(target, { id: version?.id, ...NOW });
  };
  const directory = temporaryDirectory();
  const files = new ObjectFiles({ directory, isBusy: () => false, requestSweep: () => undefined });
  const [orphan, unfinished, unknown] = [newContentId(), newContentId(), newContentId()];
  const suspects = [older.id, orphan, unfinished];
  for (const file of [...suspects, unknown]) writeFileSync(join(directory, file), '');
  await files.suspect(suspects, new Intent(suspects));
  using _held = files.hold(unfinished);
  expect(await removeOrphans(store, files, new AbortController().signal)).toBe(1);
  expect((await versions.find(target))?.content?.id).toBe(older.id);
  expect((await files.list()).sort()).toEqual([older.id, unfinished, unknown].sort());
});
