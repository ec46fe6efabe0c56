import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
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

const HOOKS = { pid: 1, isSetUp: true };

test.each([
  ['a test', [{ pid: 1 }], [], false],
  ['no test', [], [], false],
  ["a test's hook", [{ pid: 1 }], [{ pid: 1 }], true],
  ['a hook outside the tests', [HOOKS], [], true],
  ['a hook before the test begins', [], [{ pid: 1 }], true],
  ['a test beside set-up', [HOOKS, { pid: 1 }], [], false],
  ["a hook beside another process's test", PROCESSES, [{ pid: 1 }], true],
  ["a test beside another process's hook", PROCESSES, [{ pid: 2 }], false],
  ["a stranger beside another process's hook", [{ pid: 2 }], [{ pid: 2 }], false],
  ['one of two threads in a hook', THREADS, [THREADS[0]], false],
  ['both threads in hooks', THREADS, THREADS, true],
  ['one of two parallel tests in a hook', NESTED, [{ pid: 1 }], false],
])('whether %s is certain to be set-up', async (_, running, marked, expected) => {
  expect((await enter(running, marked)).findHookPhase(1)).toBe(expected ? 'set-up' : undefined);
});

test('a process is in tear-down only if all its threads are', async () => {
  const [first, second] = THREADS.map((thread) => ({ ...thread, phase: 'tear-down' }));
  expect((await enter(THREADS, [first, second])).findHookPhase(1)).toBe('tear-down');
  expect((await enter(THREADS, [first, THREADS[1]])).findHookPhase(1)).toBe('set-up');
});

test("a hook's child is set-up, unless it may be serving another worker's test", async () => {
  const shell = spawn('sh', ['-c', 'exec 3<&0; cat <&3 & echo $!; wait']);
  onTestFinished(() => void shell.stdin.end());
  const child = Number(await once(shell.stdout, 'data'));
  const worker = { pid: shell.pid };
  expect((await enter([worker], [worker])).findHookPhase(child)).toBe('set-up');
  expect((await enter([worker, { pid: 2 }], [worker])).findHookPhase(child)).toBeUndefined();
});

/** @param marked the workers that are in a hook */
async function enter(running: readonly object[], marked: readonly object[]) {
  const tests = new RunningTests();
  const { TestBegin, TestPhase } = tests.handlers();
  for (const worker of running)
    await TestBegin({ owner: process.pid, isGroup: false, name: 'a', ...worker });
  for (const worker of marked) await TestPhase({ phase: 'set-up', ...worker });
  return tests;
}
