// @module-tag etcd
// @module-tag disk
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cleanup } from '../../src/core/tasks/cleanup.js';
import type { DaemonConfig } from '../../src/daemon/config.js';
import { openHomeStore } from '../../src/daemon/home/home-store.js';
import { finishLeaving, leaveEtcd } from '../../src/daemon/home/leave-etcd.js';
import type { Home } from '../../src/core/home-paths.js';
import { findHome } from '../../src/home/find-home.js';
import { SHARED_FOLDERS } from '../../src/home/home-contents.js';
import { SharedDirectory } from '../../src/machines/joining/shared-directory.js';
import { loadIdentity, saveIdentity } from '../../src/machines/records/identity.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { LOCATION_KEY } from '../../src/store/location.js';
import { moveStore } from '../../src/store/move.js';
import { SqliteStore } from '../../src/store/sqlite/sqlite.js';
import type { Store } from '../../src/store/store.js';
import { encodeValue } from '../../src/store/value.js';
import { openEtcdStore, startEtcd, type Etcd } from '../support/machines/etcd.js';
import { expectCode, putOp, text, write } from '../support/machines/store-calls.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

let etcd: Etcd;
beforeAll(async () => void (etcd = await startEtcd()));
afterAll(() => etcd?.[Symbol.asyncDispose]());

/** Opens a home's store as its daemon would. */
async function withStore<T>(directory: string, work: (store: Store) => Promise<T>): Promise<T> {
  const cleanup = new Cleanup();
  try {
    const local = cleanup.use(await SqliteStore.open(directory));
    return await work(await openHomeStore({} as DaemonConfig, { local, cleanup }));
  } finally {
    await cleanup.run(() => undefined);
  }
}

/** A home with more records than one page or one commit holds. */
async function makeHome(records = 1_100): Promise<string> {
  const directory = temporaryDirectory();
  await withStore(directory, async (store) => {
    await write(store, { op: 'put', key: LOCATION_KEY, value: encodeValue(1, {}) });
    await Promise.all(Array.from({ length: records }, (_, i) => write(store, putOp(`k/${i}`))));
  });
  return directory;
}

async function describeStore(store: Store) {
  const first = await store.range('k/');
  const rest = await store.range('k/', { after: first.entries.at(-1)?.key ?? '' });
  const records = [...first.entries, ...rest.entries].map(({ key, value }) => key + text(value));
  return { id: store.id, records, isShared: store.isShared, openedAt: store.openedAt };
}

const stopAt = (wanted: string) => async (step: string) => {
  if (step === wanted) throw new Error('killed');
};

test('a store keeps its id, its records and its revision in both directions', async () => {
  const [directory, to] = [await makeHome(), etcd.url('round-trip')];
  const before = await withStore(directory, describeStore);
  expect(await moveStore({ directory, to })).toEqual({ store: to, records: 1_101 });
  // a higher revision could hide that a store is older than its tokens
  expect(await withStore(directory, describeStore)).toEqual({ ...before, isShared: true });
  const last = await withStore(directory, (store) => write(store, putOp('new')));
  await moveStore({ directory, to: 'sqlite' });
  const after = await withStore(directory, describeStore);
  expect(after).toEqual({ ...before, openedAt: expect.any(Number) });
  expect(after.openedAt).toBeGreaterThanOrEqual(last);
  expect(await withStore(directory, (store) => store.get('new'))).toBeDefined();
  expect(await etcd.ctl('get', '--prefix', '/keyspan/round-trip/')).toBe('');
});

test.each([
  ['etcd', 'reserved', false],
  ['etcd', 'batch', false],
  ['etcd', 'written', false],
  ['etcd', 'switched', true],
  ['sqlite', 'held', true],
  ['sqlite', 'read', true],
  ['sqlite', 'switched', false],
])('a move to %s that dies after "%s" leaves a usable home', async (target, step, isShared) => {
  const [directory, url] = [await makeHome(130), etcd.url()];
  if (target === 'sqlite') await moveStore({ directory, to: url });
  const to = target === 'sqlite' ? target : url;
  await expect(moveStore({ directory, to, step: stopAt(step) })).rejects.toThrow('killed');
  const changed = await withStore(directory, async (store) => {
    await write(store, { op: 'delete', key: 'k/0' }, putOp('k/1', 'changed'));
    return await describeStore(store);
  });
  expect([changed.isShared, changed.records.length]).toEqual([isShared, 129]);
  // neither the repeated move nor one back to the same name revives what the first one copied
  for (const next of [to, url]) {
    await moveStore({ directory, to: next });
    const moved = await withStore(directory, describeStore);
    expect([moved.records, moved.isShared]).toEqual([changed.records, next === url]);
  }
});

test('a move never overwrites an installation, even from a copy of its own home', async () => {
  const [directory, copy, to] = [await makeHome(1), temporaryDirectory(), etcd.url()];
  cpSync(directory, copy, { recursive: true });
  await moveStore({ directory, to });
  await expect(moveStore({ directory: copy, to })).rejects.toThrow('from a copy of this home');
  await expect(moveStore({ directory: await makeHome(1), to })).rejects.toThrow('another home');
  await expect(moveStore({ directory, to: etcd.url() })).rejects.toThrow('move it to sqlite first');
});

test("the audit log's seal stays with its home", async () => {
  const [directory, to] = [await makeHome(1), etcd.url()];
  await withStore(directory, (store) => write(store, putOp(KEYSPACE.auditSeal)));
  await moveStore({ directory, to });
  expect(await withStore(directory, (store) => store.get(KEYSPACE.auditSeal))).toBeUndefined();
  await moveStore({ directory, to: 'sqlite' });
  expect(await withStore(directory, (store) => store.get(KEYSPACE.auditSeal))).toBeDefined();
});

test('a store that is in use is not moved', async () => {
  const [directory, to] = [await makeHome(1), etcd.url()];
  await withStore(directory, () => expectCode(moveStore({ directory, to }), 'StoreInUse'));
  await moveStore({ directory, to });
  await using other = await openEtcdStore(to, {
    id: (await withStore(directory, describeStore)).id,
  });
  await other.session(60_000);
  await expect(moveStore({ directory, to: 'sqlite' })).rejects.toThrow('A daemon is using');
  await write(other, putOp('a'));
});

test('no other home opens a store while it is being moved', async () => {
  const [directory, to] = [await makeHome(1), etcd.url()];
  const { id } = await withStore(directory, describeStore);
  await expect(moveStore({ directory, to, step: stopAt('batch') })).rejects.toThrow('killed');
  await expect(openEtcdStore(to, { id })).rejects.toThrow('is being moved');
});

describe('the files of the shared directory', () => {
  const OBJECTS = `objects/${'0'.repeat(32)}`;
  const backup = (letter: string): string => `backups/backup-${letter.repeat(11)}.backup`;
  const DELETED = ['attestation-root.pem', backup('d'), `${OBJECTS}/deleted`];
  const KEPT = [backup('k'), `${OBJECTS}/kept`];
  const ALL = [...DELETED, ...KEPT].sort();

  const listFiles = (root: string): string[] =>
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter((name) => /^(backups|objects|attestation)/.test(name))
      .filter((name) => statSync(join(root, name)).isFile())
      .sort();

  /** Does what `keyspan store move` does. */
  const move = (home: Home, to: string, lastStep = '') =>
    moveStore({
      directory: home.store,
      to,
      leave: (id, entries) => leaveEtcd(home, id, entries),
      finishLeaving: () => finishLeaving(home, to),
      step: stopAt(lastStep),
    });

  /** Does what a daemon's start with `--shared` does. */
  async function share(home: Home, shared: string): Promise<void> {
    saveIdentity(home, loadIdentity(home, { shared }));
    const directory = new SharedDirectory(shared);
    directory.open(await withStore(home.store, async ({ id }) => id), { mayCreate: true });
    directory.register(loadIdentity(home, {}).id);
    for (const name of SHARED_FOLDERS) directory.link(home[name], name);
    directory.linkFile(home.attestationRoot);
  }

  function copyHome({ root }: Home): Home {
    const copy = findHome(temporaryDirectory());
    cpSync(root, copy.root, { recursive: true });
    return copy;
  }

  async function makeSharingHome(): Promise<{ home: Home; shared: string }> {
    const home = findHome(temporaryDirectory());
    const shared = temporaryDirectory();
    cpSync(await makeHome(1), home.store, { recursive: true });
    for (const path of ALL.map((name) => join(home.root, name))) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, 'content');
    }
    await move(home, etcd.url());
    await share(home, shared);
    return { home, shared };
  }

  test('go once the home has them', async () => {
    const { home, shared } = await makeSharingHome();
    await move(home, 'sqlite');
    expect([listFiles(home.root), listFiles(shared)]).toEqual([ALL, []]);
    expect(existsSync(home.machine)).toBe(false);
  });

  test("stay if they are the user's own", async () => {
    const { home, shared } = await makeSharingHome();
    writeFileSync(join(shared, 'backups/export.backup'), 'content');
    await move(home, 'sqlite');
    expect(listFiles(shared)).toEqual(['backups/export.backup']);
  });

  test('stay until the move has committed', async () => {
    const { home, shared } = await makeSharingHome();
    await expect(move(home, 'sqlite', 'read')).rejects.toThrow('killed');
    expect(listFiles(shared)).toEqual(ALL);
    await move(home, 'sqlite');
    expect([listFiles(home.root), listFiles(shared)]).toEqual([ALL, []]);
  });

  test('do not return after a move that died once it had committed', async () => {
    const { home, shared } = await makeSharingHome();
    await expect(move(home, 'sqlite', 'switched')).rejects.toThrow('killed');
    for (const name of DELETED) rmSync(join(home.root, name));
    await move(home, etcd.url());
    await share(home, shared);
    expect(listFiles(shared)).toEqual(KEPT);
  });

  test('stay if the move did not take them along', async () => {
    const { home, shared } = await makeSharingHome();
    await expect(move(home, 'sqlite', 'switched')).rejects.toThrow('killed');
    const others = [backup('a'), backup('k')];
    for (const name of others) writeFileSync(join(shared, name), 'other content');
    await move(home, 'sqlite');
    expect(listFiles(shared)).toEqual(others);
  });

  test('that are in use again stay when a copy of the home finishes the move', async () => {
    const { home, shared } = await makeSharingHome();
    await expect(move(home, 'sqlite', 'switched')).rejects.toThrow('killed');
    const copy = copyHome(home);
    // without its identity, the original cannot finish the move itself
    rmSync(home.machine);
    await move(home, etcd.url());
    await share(home, shared);
    await move(copy, 'sqlite');
    expect(listFiles(shared)).toEqual(ALL);
  });

  test('stay while a copy of the home uses them with another etcd', async () => {
    const { home, shared } = await makeSharingHome();
    const copy = findHome(temporaryDirectory());
    await move(home, 'sqlite');
    cpSync(home.root, copy.root, { recursive: true });
    for (const each of [home, copy]) {
      await move(each, etcd.url());
      await share(each, shared);
    }
    await move(copy, 'sqlite');
    expect([listFiles(copy.root), listFiles(shared)]).toEqual([ALL, ALL]);
    await move(home, 'sqlite');
    expect([listFiles(home.root), listFiles(shared)]).toEqual([ALL, []]);
  });

  test('stay when another machine joins', async () => {
    const { home, shared } = await makeSharingHome();
    await expect(move(home, 'sqlite', 'read')).rejects.toThrow('killed');
    const joining = findHome(temporaryDirectory());
    for (const name of SHARED_FOLDERS) new SharedDirectory(shared).link(joining[name], name);
    expect(listFiles(shared)).toEqual(ALL);
  });
});
