import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { formatWorkerTag } from '../../../src/protocol/keyspan/test-actions.js';
import { RunningTests } from '../../../src/verdicts/recorder/running-tests.js';

const ACCOUNT = '111122223333';

/** Begins the tests `a` and `b`. The second has an account of its own. */
async function begin(first: object, second: object) {
  const tests = new RunningTests();
  const handlers = tests.handlers();
  const common = { owner: process.pid, isGroup: false };
  const a = await handlers.TestBegin({ ...common, name: 'a', ...first });
  const b = await handlers.TestBegin({ ...common, name: 'b', ...second });
  await handlers.TestAccount({ ...b, account: ACCOUNT });
  return { tests, handlers, a, b };
}

const PROCESSES = [{ pid: 1 }, { pid: 2 }];
const THREADS = [1, 2].map((thread) => ({ pid: 1, thread }));
const NESTED = [{ pid: 1 }, { pid: 1 }];
const CONCURRENT = NESTED.map((worker) => ({ ...worker, isConcurrent: true }));

const TAGGED = { userAgent: `aws-sdk-js/3 app/${formatWorkerTag(THREADS[0])} m/E` };
const OF_ACCOUNT = { account: ACCOUNT };

test.each([
  ['processes', {}, undefined, ['shared', 'shared'], PROCESSES],
  ['processes', OF_ACCOUNT, 'b', ['none', 'own'], PROCESSES],
  ['threads', {}, undefined, ['shared', 'shared'], THREADS],
  ['threads', TAGGED, 'a', ['own', 'none'], THREADS],
  ['threads', OF_ACCOUNT, 'b', ['none', 'own'], THREADS],
  ['nested tests', {}, 'b', ['own', 'own'], NESTED],
  ['concurrent tests', {}, undefined, ['shared', 'shared'], CONCURRENT],
  ['concurrent tests', OF_ACCOUNT, 'b', ['none', 'own'], CONCURRENT],
])('among %s, a request with %j is from %s', async (_, request, name, reasons, workers) => {
  const { tests, handlers, a, b } = await begin(...workers);
  expect(tests.findSender({ requestId: 'id', ...request })).toBe(name);
  const { userAgent, account: accountId } = request;
  tests.noteRefusal(JSON.stringify({ requestID: 'id', userAgent, userIdentity: { accountId } }));
  const classify = async (running) => {
    const [record] = (await handlers.TestRefusals(running)).records;
    if (!record) return 'none';
    return record.isShared ? 'shared' : 'own';
  };
  expect([await classify(a), await classify(b)]).toEqual(reasons);
});

test.each([
  ['processes', { waitsFor: 'b' }, false, PROCESSES],
  ['threads', { waitsFor: 'b' }, true, THREADS],
  ['nested tests', { othersWait: false }, false, NESTED],
])('among %s, a claim gets %j', async (_, answer, sharesProcess, workers) => {
  const { handlers, a } = await begin(...workers);
  expect(await handlers.TestRefusals(a)).toMatchObject({ sharesProcess });
  expect(await handlers.TestClaim(a)).toEqual(answer);
});

test('a test whose worker has died during its claim is named to the others', async () => {
  const handlers = new RunningTests().handlers();
  const worker = spawn('sleep', ['600']);
  const common = { isGroup: false, owner: worker.pid };
  await handlers.TestClaim(await handlers.TestBegin({ ...common, name: 'crashes', pid: 1 }));
  worker.kill();
  await once(worker, 'exit');
  const next = await handlers.TestBegin({ ...common, owner: process.pid, name: 'next', pid: 2 });
  expect(await handlers.TestRefusals(next)).toMatchObject({ abandoned: 'crashes' });
});

test.each([
  ['another process', { pid: 2 }, {}, 'b'],
  ['its set-up', { isSetUp: true }, {}, 'b'],
  ['its parent', {}, { name: 'a/sub' }, 'a/sub'],
  ['a test in a parallel thread', {}, {}, undefined],
  ['a thread of the runner', { thread: 1 }, { thread: 2 }, undefined],
  ['a test, if it is set-up itself', { pid: 2 }, { isSetUp: true }, undefined],
])('beside %s, a drill can repeat the test of a call', async (_, first, second, expected) => {
  const { tests } = await begin({ pid: 1, ...first }, { pid: 1, ...second });
  expect(tests.findRepeatable(1)).toBe(expected);
});
