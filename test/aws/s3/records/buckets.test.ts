import { expect, test } from 'vitest';
import { BucketRecords, type Bucket } from '../../../../src/aws/s3/records/buckets.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import { MemoryStore } from '../../../../src/store/memory.js';

/** Written by 0.3.0, for a bucket that allows SSE-C. */
const VERSION_1 =
  'qGF2AWplbmNyeXB0aW9uo2lhbGdvcml0aG1mQUVTMjU2aWJ1Y2tldEtlefRyYmxvY2tzQ3VzdG9tZXJLZXlz9GR0' +
  'YWdzgHFwdWJsaWNBY2Nlc3NCbG9ja/d0aGFzT3duZXJzaGlwQ29udHJvbHP1Z2FjY291bnRhMWZyZWdpb25hcmlj' +
  'cmVhdGVkQXQA';

test('a bucket of version 1 keeps its settings, and can get new ones', async () => {
  const store = await MemoryStore.open();
  const value = Buffer.from(VERSION_1, 'base64');
  await store.commit({
    compares: [],
    writes: [{ op: 'put', key: KEYSPACE.s3Bucket('abc'), value }],
  });
  const buckets = new BucketRecords(store);
  const kept = { account: '1', ownership: 'BucketOwnerEnforced', isEncryptionSet: true };
  const old = (await buckets.find('abc')) as Bucket;
  expect(old).toMatchObject(kept);
  await buckets.update(old, () => ({ cors: 'rules' }));
  expect(await buckets.find('abc')).toMatchObject({ ...kept, v: 5, cors: 'rules' });
});

/** A bucket with one tag, in the format of 0.4.0. */
const VERSION_2 =
  'p2F2AmplbmNyeXB0aW9uo2lhbGdvcml0aG1mQUVTMjU2aWJ1Y2tldEtlefRyYmxvY2tzQ3VzdG9tZXJLZXlz9WR0' +
  'YWdzgaJja2V5ZHRlYW1ldmFsdWVkcG9zdGlvd25lcnNoaXBzQnVja2V0T3duZXJFbmZvcmNlZGdhY2NvdW50YTFm' +
  'cmVnaW9uYXJpY3JlYXRlZEF0AA==';

test('a bucket of version 2 keeps its tags, which policies do not see', async () => {
  const store = await MemoryStore.open();
  const value = Buffer.from(VERSION_2, 'base64');
  await store.commit({
    compares: [],
    writes: [{ op: 'put', key: KEYSPACE.s3Bucket('abc'), value }],
  });
  const old = await new BucketRecords(store).find('abc');
  expect(old).toMatchObject({ v: 2, tags: [{ key: 'team', value: 'post' }] });
  expect(old?.hasAbac).toBeUndefined();
});
