import { describe, expect, onTestFinished, test } from 'vitest';
import { newClusterId } from '../../src/core/ids.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { MemoryStore } from '../../src/store/memory.js';
import { WatchCache } from '../../src/store/watch-cache.js';
import {
  NETWORK_PREFIXES,
  RESTORED_PREFIXES,
  StateMirror,
  differences,
  isRestored,
  revertPart,
  type StateImage,
} from '../../src/store/state-image.js';
import {
  bytes,
  deleteOp,
  expectCode,
  putOp,
  text,
  write,
} from '../support/machines/store-calls.js';

/**
 * Entries that a restore leaves alone. Every new kind of entry must be listed either here or among
 * those that are restored.
 */
const STAYING_PREFIXES = [
  'meta/schema',
  'meta/installation',
  'meta/aws-port',
  'meta/audit-seal',
  'meta/s3-run',
  'meta/s3-owner',
  'meta/authority/',
  'meta/kms-counting',
  'meta/iam-counting',
  'meta/kms-usage-since',
  'subnet/',
  'tag/',
  'backup/',
  'cluster/',
  'deleted-cluster/',
  'hsm/',
  'removed-hsm/',
  'former-hsm/',
  'hsm-secret/',
  // except for the clusters whose users are restored
  'user-secret/',
  'user-table/',
  'machine/',
  'machine-activity/',
  'ledger/',
  'certificate/',
  'key-reference/',
  'kms/key-store/',
] as const;

/** An example of each kind of entry, and the prefixes of several. */
const PATHS = Object.values(KEYSPACE).map((path): string =>
  typeof path === 'string' ? path : (path as (...parts: string[]) => string)('/1', '2', '3', '4'),
);

test('each kind of entry is either restored or left alone', () => {
  const isIn = (path: string, prefix: string): boolean =>
    path.startsWith(prefix) || prefix.startsWith(path);
  const both = [[...RESTORED_PREFIXES, ...NETWORK_PREFIXES], STAYING_PREFIXES];
  const undecided = PATHS.filter(
    (path) => both.filter((some) => some.some((prefix) => isIn(path, prefix))).length !== 1,
  );
  expect(undecided).toEqual([KEYSPACE.kms]);
});

describe('images', () => {
  async function open(): Promise<{ store: MemoryStore; read: () => Promise<StateImage> }> {
    const store = new MemoryStore();
    const mirror = await StateMirror.open(store);
    onTestFinished(async () => {
      await mirror[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });
    return { store, read: () => mirror.read(['a/', 'c/']) };
  }
  const listValues = (image: StateImage): (string | undefined)[][] =>
    [...image].map(([key, { value }]) => [key, text(value)]);

  test('are restored by conditional commits', async () => {
    const { store, read } = await open();
    await write(store, putOp('a/1', 'one'), putOp('a/2', 'two'), putOp('b/1', 'other'));
    const earlier = await read();
    await write(store, putOp('a/1', 'changed'), deleteOp('a/2'), putOp('c/3', 'new'));
    await write(store, putOp('b/1', 'changed'));
    const changes = differences(earlier, await read());
    expect(changes).toHaveLength(3);
    const parts = changes.map(revertPart);
    for (const part of parts) await store.commit(part);
    expect(listValues(await read())).toEqual([
      ['a/1', 'one'],
      ['a/2', 'two'],
    ]);
    expect(text((await store.get('b/1'))?.value)).toBe('changed');
    expect(differences(earlier, await read())).toEqual([]);
    for (const part of parts) await expectCode(store.commit(part), 'StoreConflict');
  });

  test('are read once all caches are at the same revision', async () => {
    const { store, read } = await open();
    const other = await WatchCache.open(store, 'a/', ({ value }) => text(value));
    onTestFinished(() => other[Symbol.asyncDispose]());
    for (let at = 0; at < 20; at += 1) {
      const revision = await write(store, putOp('a/1', String(at)));
      await read();
      expect([other.revision, other.get('a/1')?.value]).toEqual([revision, String(at)]);
    }
  });

  test('include entries that are read but never restored', () => {
    const entry = (key: string): Parameters<typeof isRestored>[0] => ({
      earlier: undefined,
      present: { key, value: bytes(''), modRevision: 1 },
    });
    expect(isRestored(entry('kms/key/1/2/3'))).toBe(true);
    expect(isRestored(entry(KEYSPACE.ledger(newClusterId())))).toBe(false);
    expect(isRestored(entry('kms/key-store/1/2/3'))).toBe(false);
  });
});
