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
  expect(await buckets.find('abc')).toMatchObject({ ...kept, v: 2, cors: 'rules' });
});
