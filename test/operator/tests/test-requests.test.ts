import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { TestRequests } from '../../../src/operator/tests/test-requests.js';

const [SHARED, OWN, OTHER] = ['000000000000', '111111111111', '222222222222'];
const NEEDS_ACCOUNT = /has none.*account\(\)/;

function begin(first: object, second?: object): TestRequests {
  const requests = new TestRequests();
  requests.begin(1, { name: 'a', pid: 1, isGroup: false, ...first });
  if (second) requests.begin(2, { name: 'b', pid: 1, isGroup: false, ...second });
  return requests;
}

function send(requests: TestRequests, account: string, context = new Map<string, string>()): void {
  const principal = { arn: account, type: 'Account', account, names: [] } as const;
  const call = { requestId: '', service: 'kms', door: 'aws', action: 'Encrypt' } as const;
  const caller = { principal, region: 'us-east-1' };
  const params = { EncryptionContext: context };
  requests.noteRequest({ ...call, caller, params, isReadOnly: true, latencyMs: 0 });
}

const listCallers = (requests: TestRequests, id = 1): unknown[] =>
  requests.list(id).map(({ caller }) => caller);

test.each([
  ['alone', {}, undefined],
  ['around a subtest', {}, { name: 'a/b' }],
  ['inside its class', { name: 'A#a' }, { name: 'A', isGroup: true }],
  ['inside an outer class', { name: 'A$B#a' }, { name: 'A', isGroup: true }],
])('a test that runs %s gets the requests of all accounts', (_, first, second) => {
  const requests = begin(first, second);
  requests.addAccount(1, OWN);
  for (const account of [SHARED, OWN]) send(requests, account);
  expect(listCallers(requests)).toEqual([SHARED, OWN]);
});

test.each([
  ['in a parallel runner', { isParallel: true }, undefined],
  ['concurrently', { isConcurrent: true }, undefined],
  ['beside another process', {}, { pid: 2 }],
  ['beside another thread', { thread: 1 }, { thread: 2 }],
  ['beside a test of its worker', {}, { name: 'ab' }],
  ['beside its namesake', {}, { name: 'a' }],
  ['beside another class', { name: 'AB#a' }, { name: 'A', isGroup: true }],
  ['beside a subtest of another process', {}, { name: 'a/b', pid: 2 }],
])('a test that runs %s gets only the requests of its accounts', (_, first, second) => {
  const requests = begin(first, second);
  requests.end(2);
  expect(() => requests.list(1)).toThrow(NEEDS_ACCOUNT);
  requests.addAccount(1, OWN);
  for (const account of [SHARED, OWN, OTHER]) send(requests, account);
  expect(listCallers(requests)).toEqual([OWN]);
});

test('a worker that has met another needs accounts from then on', () => {
  const requests = begin({}, { pid: 2 });
  for (const id of [1, 2]) requests.end(id);
  requests.begin(3, { name: 'c', pid: 1, isGroup: false });
  expect(() => requests.list(3)).toThrow(NEEDS_ACCOUNT);
});

test("a subtest's account counts for its parent, but not the other way round", () => {
  const requests = begin({ isParallel: true }, { name: 'a/b', isParallel: true });
  requests.addAccount(1, OWN);
  requests.addAccount(2, OTHER);
  for (const account of [OWN, OTHER]) send(requests, account);
  expect([listCallers(requests), listCallers(requests, 2)]).toEqual([[OWN, OTHER], [OTHER]]);
});

test("only a test's own requests count against its limit", () => {
  const requests = begin({}, { pid: 2 });
  requests.addAccount(1, OWN);
  for (let count = 0; count < LIMITS.test_listed_requests_max; count += 1)
    for (const account of [OWN, OTHER]) send(requests, account);
  expect(requests.list(1)).toHaveLength(LIMITS.test_listed_requests_max);
  send(requests, OWN);
  expect(() => requests.list(1)).toThrow('more than requests() keeps');
});

test('encryption contexts have a limit too', () => {
  const requests = begin({});
  send(requests, SHARED, new Map([['a', 'x'.repeat(LIMITS.test_listed_contexts_max_chars)]]));
  expect(() => requests.list(1)).toThrow('more than requests() keeps');
});

test('an installation that may have other machines refuses', async () => {
  const handlers = begin({}).handlers({ isShared: true });
  await expect(handlers.TestRequests({ id: 1 })).rejects.toThrow('other machines');
});
