import { describe, expect, test } from 'vitest';
import { newGrantId, newKmsKeyId } from '../../../../src/core/ids.js';
import { comparableRequest } from '../../../../src/aws/kms/grants/grant-constraints.js';
import { GrantReader, GrantIndex } from '../../../../src/aws/kms/grants/grant-index.js';
import {
  decodeGrant,
  encodeGrant,
  type StoredGrant,
  type GrantRecord,
} from '../../../../src/aws/kms/records/grant-records.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import type { Entry } from '../../../../src/store/store.js';

const location = { account: '111122223333', region: 'eu-central-1', id: newKmsKeyId() };
const alice = 'arn:aws:iam::111122223333:user/alice';

/** Holds grants as the watch cache does, and counts the reads. */
class FakeGrantCache {
  readonly index = new GrantIndex();
  readonly entries = new Map<string, Entry>();
  reads = 0;
  failure: Error | undefined;
  readonly reader = new GrantReader(
    this.index,
    (path) => {
      this.reads += 1;
      if (this.failure) throw this.failure;
      const entry = this.entries.get(path);
      return entry && decodeGrant(entry);
    },
    () => [],
  );

  put(members: Partial<GrantRecord>): GrantRecord {
    const grant: GrantRecord = {
      id: newGrantId(),
      key: location.id,
      grantee: alice,
      operations: ['Decrypt'],
      constraints: {},
      issuer: 'arn:aws:iam::111122223333:root',
      createdAt: 1,
      ...members,
    };
    const key = KEYSPACE.kmsGrant(location.account, location.region, grant.key, grant.id);
    const entry = { key, value: encodeGrant(grant), createRevision: 1, modRevision: 1 };
    this.index.put(entry);
    this.entries.set(key, entry);
    return grant;
  }

  remove({ key, id }: GrantRecord): void {
    const path = KEYSPACE.kmsGrant(location.account, location.region, key, id);
    this.entries.delete(path);
    this.index.remove(path);
  }

  use(context: Record<string, string> = {}, operation = 'Decrypt', grantee = alice): StoredGrant[] {
    const encryptionContext = new Map(Object.entries(context));
    const request = comparableRequest({ operation, encryptionContext, sourceArn: undefined });
    return [...this.reader.forUse(location, grantee, request)];
  }
}

describe('a decision among many grants reads only a few', () => {
  test('with other grantees, operations and keys', () => {
    const cache = new FakeGrantCache();
    for (let n = 0; n < 100; n += 1) {
      cache.put({ grantee: `arn:aws:iam::111122223333:user/u${n}` });
      cache.put({ operations: ['Encrypt'] });
      cache.put({ key: newKmsKeyId() });
    }
    const wanted = cache.put({});
    cache.use();
    cache.reads = 0;
    expect(cache.use().map(({ id }) => id)).toEqual([wanted.id]);
    expect(cache.use({}, 'Decrypt', alice.replace('alice', 'u7'))).toHaveLength(1);
    expect(cache.reads).toBe(2);
  });

  test.each<[string, (n: number) => GrantRecord['constraints']]>([
    ['equals', (n) => ({ equals: [['tenant', `t${n}`]] })],
    [
      'subset constraints that share one pair',
      (n) => ({
        subset: [
          ['app', 'a'],
          ['tenant', `t${n}`],
          ['zone', 'z'],
        ],
      }),
    ],
  ])('with one grantee and other contexts: %s', (_, buildConstraints) => {
    const cache = new FakeGrantCache();
    for (let n = 0; n < 1_000; n += 1) cache.put({ constraints: buildConstraints(n) });
    const context = { tenant: 't7', ...(_ !== 'equals' && { app: 'a', zone: 'z' }) };
    cache.use(context);
    cache.reads = 0;
    const found = cache.use(context);
    expect(found.map(({ constraints }) => constraints)).toContainEqual(buildConstraints(7));
    expect(cache.reads).toBeLessThan(10);
  });
});

test('later additions, changes and deletions are indexed like initial grants', () => {
  const cache = new FakeGrantCache();
  const first = cache.put({ name: 'a', retiring: 'arn:aws:iam::111122223333:role/x/Admin' });
  const admin = 'arn:aws:iam::111122223333:role/Admin';
  expect(cache.use()).toHaveLength(1);
  expect(cache.reader.pathsOfRetiring(admin)).toHaveLength(1);
  const second = cache.put({ retiring: admin });
  expect(cache.use()).toHaveLength(2);
  expect(cache.reader.pathsOfRetiring(admin)).toHaveLength(2);
  expect(cache.reader.pathsOfGrantee(location, alice)).toHaveLength(2);
  cache.put({ ...second, endedAt: 5 });
  expect([...cache.reader.ended(location)].map(({ id }) => id)).toEqual([second.id]);
  expect(cache.reader.count(location)).toBe(1);
  cache.remove(second);
  expect([...cache.reader.ended(location)]).toEqual([]);
  expect(cache.use().map(({ id }) => id)).toEqual([first.id]);
  cache.remove(first);
  expect(cache.reader.hasGrants(location)).toBe(false);
  expect(cache.reader.pathsOfRetiring(admin)).toEqual([]);
});

test('startup reads no grants, and unreadable grants allow nothing', () => {
  const cache = new FakeGrantCache();
  cache.put({});
  const damaged = cache.put({});
  const path = KEYSPACE.kmsGrant(location.account, location.region, location.id, damaged.id);
  cache.entries.set(path, { key: path, value: Buffer.of(1), createRevision: 1, modRevision: 1 });
  expect(cache.reader.hasGrants(location)).toBe(true);
  expect(cache.reads).toBe(0);
  expect(cache.use()).toHaveLength(1);
});

test('a failed read leaves the index complete', () => {
  const cache = new FakeGrantCache();
  cache.put({ retiring: alice });
  cache.put({ retiring: alice });
  cache.failure = new Error('the copy cannot be read now');
  expect(() => cache.use()).toThrow(cache.failure);
  expect(() => cache.reader.pathsOfRetiring(alice)).toThrow(cache.failure);
  cache.failure = undefined;
  expect(cache.use()).toHaveLength(2);
  expect(cache.reader.pathsOfRetiring(alice)).toHaveLength(2);
});

test('deleted grants that are still indexed are ignored', () => {
  const cache = new FakeGrantCache();
  cache.use();
  const grant = cache.put({});
  cache.entries.clear();
  expect(cache.use()).toEqual([]);
  cache.remove(grant);
});

test('pages of paths stay in order while grants come and go', () => {
  const cache = new FakeGrantCache();
  const grants: GrantRecord[] = [];
  cache.put({ grantee: `${alice}2`, retiring: `${alice}2` });
  for (const size of [1, 0, 9, 20, 5, 1, 0, 1, 6]) {
    while (grants.length < size) grants.push(cache.put({ retiring: alice }));
    for (const grant of grants.splice(size)) cache.remove(grant);
    const paths = grants
      .map(({ key, id }) => KEYSPACE.kmsGrant(location.account, location.region, key, id))
      .sort();
    for (const [at, after] of [undefined, ...paths].entries()) {
      const page = paths.slice(at, at + 3);
      expect(cache.reader.pathsOfGrantee(location, alice, { after, limit: 3 })).toEqual(page);
      expect(cache.reader.pathsOfRetiring(alice, { after, limit: 3 })).toEqual(page);
    }
  }
});
