// @module-tag etcd
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { status, type ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { monotonic } from '../../src/core/clock.js';
import { pause } from '../../src/core/deadline.js';
import { isKeyspanError } from '../../src/core/errors.js';
import { LIMITS } from '../../src/core/limits.js';
import { changeValue } from '../../src/store/change.js';
import type { EtcdOptions, EtcdStore } from '../../src/store/etcd/etcd-store.js';
import { TransientFailure, translateFailure } from '../../src/store/etcd/failures.js';
import { currentRevision } from '../../src/store/revision.js';
import { WatchCache } from '../../src/store/watch-cache.js';
import { openEtcdStore, startEtcd, type Etcd } from '../support/machines/etcd.js';
import { FaultyLink } from '../support/faults/faulty-link.js';
import { runOpenssl } from '../support/programs/openssl.js';
import * as calls from '../support/machines/store-calls.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { testStore } from './store-suite.js';

const { brief, bytes, expectCode, putOp, readThrough, text, write, writeIf } = calls;

let etcd: Etcd;
beforeAll(async () => void (etcd = await startEtcd()));
afterAll(() => etcd?.[Symbol.asyncDispose]());

describe('the etcd store', () =>
  testStore('etcd', () => openEtcdStore(etcd.url(), { id: randomBytes(16).toString('hex') })));

function use<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => await resource[Symbol.asyncDispose]());
  return resource;
}

const open = async (url: string, more?: Partial<EtcdOptions>): Promise<EtcdStore> =>
  use(await openEtcdStore(url, more));

/** Two stores with the same records: `far` reaches etcd through a link, and `near` directly. */
async function openPair({ hasSecondEndpoint = false, timeoutMs = 60_000, server = etcd } = {}) {
  const url = server.url();
  const link = use(await FaultyLink.open(server.port));
  const second = hasSecondEndpoint ? `,127.0.0.1:${server.port}` : '';
  const near = await open(url);
  const far = await open(url.replace(`:${server.port}`, `:${link.port}${second}`), { timeoutMs });
  onTestFinished(() => link.reset());
  // so that the commit under test is the first request after the fault
  await write(far, putOp('warm'));
  return { near, far, link };
}

const openCache = async (store: EtcdStore) =>
  use(await WatchCache.open(store, '', ({ value }) => text(value)));
const absent = (key: string) => [{ key, modRevision: null }];

describe('a commit whose answer is lost', () => {
  test('reports its success and its revision, and is applied once', async () => {
    const { near, far, link } = await openPair({ hasSecondEndpoint: true });
    link.hold('answers');
    const revision = await writeIf(far, absent('a'), putOp('a'));
    expect(await near.get('a')).toMatchObject({ createRevision: revision, modRevision: revision });
  });

  test('still reports a conflict', async () => {
    const { far, link } = await openPair({ hasSecondEndpoint: true });
    link.hold('answers');
    await expectCode(writeIf(far, absent('warm'), putOp('a')), 'StoreConflict');
    expect(await far.get('a')).toBeUndefined();
  });

  test('has no effect when its first attempt arrives after a later commit', async () => {
    const { near, far, link } = await openPair({ hasSecondEndpoint: true });
    link.hold('requests');
    await write(far, putOp('a', 'first'));
    await write(far, putOp('a', 'second'));
    link.heal();
    await pause(300);
    expect(text((await near.get('a'))?.value)).toBe('second');
  });

  test('has an unknown outcome if etcd stays away, which ends all sessions', async () => {
    const { near, far, link } = await openPair({ timeoutMs: 3_000 });
    const session = await far.session(60_000);
    link.hold('answers');
    await expectCode(write(far, putOp('a')), 'StoreOutcomeUnknown');
    expect([session.lost.aborted, session.validUntil]).toEqual([true, -Infinity]);
    expect(await near.get('a')).toBeDefined();
  });

  test('never counts twice, however often the connection breaks', async () => {
    const { near, far, link } = await openPair();
    const breaking = setInterval(() => link.reset(), 150);
    onTestFinished(() => clearInterval(breaking));
    // a slow machine needs longer than that for a single commit
    setTimeout(() => clearInterval(breaking), 2_000).unref();
    let count = 0;
    for (const end = monotonic() + 2_000; monotonic() < end; count += 1) {
      await changeValue(far, 'n', (entry) => bytes(String(Number(text(entry?.value) ?? 0) + 1)));
    }
    expect(text((await near.get('n'))?.value)).toBe(String(count));
  });
});

describe('a watch', () => {
  test('resumes without a gap after its connection was lost', async () => {
    const { near, far, link } = await openPair();
    const watch = await far.watch('k/', await currentRevision(far));
    link.hold('answers');
    const revisions = [await write(near, putOp('k/1')), await write(near, putOp('k/2'))];
    link.reset();
    const seen = brief(await readThrough(watch, revisions[1] ?? 0));
    expect(seen).toEqual([`${revisions[0]}+k/1`, `${revisions[1]}+k/2`]);
  });

  test('moves to another member when its own falls silent', async () => {
    const { near, far, link } = await openPair({ hasSecondEndpoint: true });
    const cache = await openCache(far);
    link.hold('requests', 'answers');
    await write(near, putOp('a'));
    await cache.waitFor(await currentRevision(far));
    expect(cache.get('a')?.value).toBe('a');
  });

  test("reaches revisions that are only another tenant's", async () => {
    const [store, other] = [await open(etcd.url()), await open(etcd.url())];
    const cache = await openCache(store);
    await write(other, putOp('a'));
    await cache.waitFor(await currentRevision(store));
    expect(cache.entries()).toEqual([]);
  });

  test('gets all entries if etcd compacted what it missed, so a cache stays readable', async () => {
    const { near, far, link } = await openPair();
    const [cache, watch] = [await openCache(far), await far.watch('', await currentRevision(far))];
    link.hold('answers');
    await write(near, calls.deleteOp('warm'));
    const last = await write(near, putOp('a'));
    await etcd.ctl('compact', String(await etcd.revision()));
    link.reset();
    const [batch] = await readThrough(watch, last);
    expect([batch?.isComplete, batch?.events.map(({ key }) => key)]).toEqual([true, ['a']]);
    await cache.waitFor(last);
    expect(cache.entries().map(({ key }) => key)).toEqual(['a']);
  });

  test('sees a deletion if etcd was compacted at the first revision that it missed', async () => {
    const { near, far, link } = await openPair();
    await write(near, putOp('warm'));
    const cache = await openCache(far);
    await cache.waitFor(await write(near, putOp('a')));
    link.hold('answers');
    const last = await write(near, calls.deleteOp('warm'));
    await etcd.ctl('compact', '--physical', String(await etcd.revision()));
    link.reset();
    await cache.waitFor(last);
    expect(cache.entries().map(({ key }) => key)).toEqual(['a']);
  });

  test('delivers no revision twice when it resumes', async () => {
    const { near, far, link } = await openPair();
    const watch = await far.watch('', await currentRevision(far));
    const first = await write(far, putOp('a'));
    await (await openCache(far)).waitFor(first);
    link.reset();
    const last = await write(near, putOp('b'));
    expect(brief(await readThrough(watch, last))).toEqual([`${first}+a`, `${last}+b`]);
  });
});

test("a change of etcd's users during a request is retried", () => {
  const details = 'etcdserver: revision of auth store is old';
  const error = { code: status.INVALID_ARGUMENT, details } as ServiceError;
  expect(translateFailure(error, 'etcd:2379')).toBeInstanceOf(TransientFailure);
});

describe('a session', () => {
  test('deletes its entries in one revision when it is closed', async () => {
    const store = await open(etcd.url());
    const session = await store.session(60_000);
    const last = await write(store, putOp('a', '', session.id), putOp('b', '', session.id));
    expect((await store.get('a'))?.lease).toBe(session.id);
    await session[Symbol.asyncDispose]();
    const batches = await readThrough(await store.watch('', last), last + 1);
    expect(brief(batches)).toEqual([`${last + 1}-a`, `${last + 1}-b`]);
    expect(session.lost.aborted).toBe(false);
    await expectCode(write(store, putOp('c', '', session.id)), 'StoreSessionLost');
    await expectCode(write(store, putOp('c', '', 'nobody')), 'StoreSessionLost');
  });

  test('is lost when its store closes, which then opens no other', async () => {
    const store = await open(etcd.url());
    const session = await store.session(60_000);
    await store[Symbol.asyncDispose]();
    expect(session.lost.aborted).toBe(true);
    await expectCode(store.session(1), 'StoreClosed');
    await session[Symbol.asyncDispose]();
  });

  test('is renewed, and when cut off stops being valid before its entries go', async () => {
    const { near, far, link } = await openPair();
    const session = await far.session(3_000);
    await write(far, putOp('held', '', session.id));
    const first = session.validUntil;
    await expect.poll(() => session.validUntil).toBeGreaterThan(first);
    link.hold('requests', 'answers');
    await expect.poll(() => near.get('held'), { interval: 20 }).toBeUndefined();
    expect(session.validUntil).toBeLessThan(monotonic());
    link.reset();
    await expect.poll(() => session.lost.aborted).toBe(true);
  });

  test('is valid for no longer than was asked, although etcd grants more', async () => {
    const session = await (await open(etcd.url())).session(4_001);
    expect(session.validUntil).toBeLessThanOrEqual(monotonic() + 4_001);
  });

  test('is lost when somebody revokes its lease, and the store stays usable', async () => {
    const store = await open(etcd.url());
    const session = await store.session(60_000);
    await write(store, putOp('a'));
    const leases = (await etcd.ctl('lease', 'list')).match(/^[0-9a-f]{16}$/gm) ?? [];
    // the markers' lease is among them
    for (const lease of leases) await etcd.ctl('lease', 'revoke', lease).catch(() => undefined);
    await expect.poll(() => session.lost.aborted).toBe(true);
    await writeIf(store, absent('b'), putOp('b'));
  });
});

describe('opening', () => {
  test('refuses another installation, and a name that holds none', async () => {
    const url = etcd.url();
    await expect(openEtcdStore(url, { create: false })).rejects.toThrow('does not hold this');
    await open(url);
    await expect(openEtcdStore(url, { id: 'other' })).rejects.toThrow('holds another installation');
  });

  test('refuses an identity that is damaged or from a newer version', async () => {
    await etcd.ctl('put', '/keyspan/damaged/identity', 'null');
    await expectCode(openEtcdStore(etcd.url('damaged')), 'StoreCorrupt');
    await etcd.ctl('put', '/keyspan/newer/identity', '{"v":2}');
    await expectCode(openEtcdStore(etcd.url('newer')), 'StoreVersion');
  });

  test('skips a dead endpoint, and names it if there is no other', async () => {
    const dead = await FaultyLink.open(etcd.port);
    const address = `127.0.0.1:${dead.port}`;
    await dead[Symbol.asyncDispose]();
    await write(await open(etcd.url().replace('//', `//${address},`)), putOp('a'));
    const alone = openEtcdStore(`etcd://${address}`, { timeoutMs: 300 });
    await expect(alone).rejects.toThrow(`etcd is not available (${address}`);
  });

  test('works with TLS, and only with the right certificates', async () => {
    const folder = temporaryDirectory();
    const ec = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
    for (const name of ['server', 'client', 'stranger']) {
      const files = ['-keyout', `${name}.key`, '-out', `${name}.crt`, '-subj', `/CN=${name}`];
      runOpenssl(
        ['req', '-x509', ...ec, ...files, '-addext', 'subjectAltName=IP:127.0.0.1'],
        folder,
      );
    }
    const server = use(
      await startEtcd(
        `--cert-file=${folder}/server.crt`,
        `--key-file=${folder}/server.key`,
        `--trusted-ca-file=${folder}/client.crt`,
        '--client-cert-auth',
      ),
    );
    const url = (ca: string, client: string, host = '127.0.0.1'): string =>
      `etcds://${host}:${server.port}/tls?cacert=${folder}/${ca}.crt` +
      `&cert=${folder}/${client}.crt&key=${folder}/${client}.key`;
    const store = await open(url('server', 'client'));
    await write(store, putOp('a', '', (await store.session(60_000)).id));
    const wrong = [
      [url('server', 'stranger'), 'check cert and key'],
      [url('stranger', 'client'), 'check cacert'],
      [url('server', 'client', 'localhost'), "does not match certificate's altnames"],
      [server.url('tls'), 'needs etcds://'],
    ] as const;
    const expectRefusal = async ([one, reason]: (typeof wrong)[number]) => {
      const open = () => openEtcdStore(one, { timeoutMs: 500 }).catch((error) => error);
      // on a busy machine, the handshake may not get as far as the refusal
      const message = expect.stringContaining(reason);
      await expect.poll(open).toMatchObject({ code: 'StoreUnavailable', message });
    };
    await Promise.all(wrong.map(expectRefusal));
    await expect(openEtcdStore(url('server', 'missing'))).rejects.toThrow('missing.key');
  });
});

describe('an etcd', () => {
  test('that is full refuses changes truthfully, and still serves reads', async () => {
    const server = use(await startEtcd(`--quota-backend-bytes=${2 << 20}`));
    const store = await open(server.url());
    const session = await store.session(10_000);
    await server.ctl('put', 'foreign', 'x');
    let count = 0;
    const fill = async (): Promise<void> => {
      for (; ; count += 1) await write(store, putOp(`k/${count}`, 'x'.repeat(100_000)));
    };
    await expectCode(fill(), 'StoreFull');
    expect((await store.range('k/')).entries.length).toBe(count);
    // another tenant can still delete, which leaves a gap that no write of ours can close
    await server.ctl('del', 'foreign');
    const deleted = monotonic();
    await expect.poll(() => session.validUntil).toBeGreaterThan(deleted + 10_000);
  });

  test('that restarts loses nothing, and one that goes back in time fails the store', async () => {
    const server = use(await startEtcd());
    const store = await open(server.url());
    const snapshot = join(server.folder, 'snapshot');
    await server.ctl('snapshot', 'save', snapshot);
    const session = await store.session(10_000);
    await write(store, putOp('a'));
    await server.kill();
    await server.start();
    await write(store, putOp('b', '', session.id));
    await server.kill();
    rmSync(server.data, { recursive: true });
    await server.ctl('snapshot', 'restore', snapshot, `--data-dir=${server.data}`);
    await server.start();
    await expect.poll(() => store.failed.aborted).toBe(true);
    expect(store.failed.reason.message).toContain('restored from a snapshot');
    expect(isKeyspanError(session.lost.reason, 'StoreSessionLost')).toBe(true);
    await expectCode(write(store, putOp('c')), 'StoreClosed');
  });

  test('fails the store when its keys are deleted', async () => {
    const store = await open(etcd.url('erased'));
    await etcd.ctl('del', '--prefix', '/keyspan/erased/');
    await expect.poll(() => store.failed.aborted).toBe(true);
  });

  test('is compacted automatically, unless it has other tenants', async () => {
    const server = use(await startEtcd());
    const store = await open(server.url(), { compactEvery: 20 });
    const advance = () => Promise.all(Array.from({ length: 50 }, () => write(store, putOp('a'))));
    const isCompacted = (revision: number): Promise<boolean> =>
      server.ctl('get', 'a', `--rev=${revision}`).then(
        () => false,
        (error) => String(error).includes('compacted'),
      );
    await advance();
    await expect.poll(() => isCompacted(2)).toBe(true);
    await server.ctl('put', '/registry/pod', 'x');
    const shared = await server.revision();
    await advance();
    await store.compact(await currentRevision(store));
    expect(await isCompacted(shared)).toBe(false);
  });

  test('refuses a bulk commit that it cannot hold', async () => {
    const store = await open(etcd.url());
    const many = Array.from({ length: 200 }, (_, i) => putOp(`k/${i}`));
    const large = ['a', 'b', 'c'].map((key) =>
      putOp(key, 'x'.repeat(LIMITS.store_value_max_bytes)),
    );
    for (const writes of [many, large]) {
      await expectCode(store.commit({ compares: [], writes, isBulk: true }), 'StoreTooLarge');
    }
    expect((await store.range('')).entries).toEqual([]);
  });
});
