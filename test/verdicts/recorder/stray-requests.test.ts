// @module-tag linux
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { spawn } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { formatWorkerTag } from '../../../src/protocol/keyspan/test-actions.js';
import { RunningTests } from '../../../src/verdicts/recorder/running-tests.js';

const SHARED = '123456789012';
const OWN = '111122223333';
const ENDED = '444455556666';
const OF_SET_UP = '555555555555';
const OF_GROUP = '666666666666';

const server = createServer();
let child: ReturnType<typeof spawn>;
/** from a child of this process */
let local: Socket;
beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  child = spawn(process.execPath, ['-e', `require('node:net').connect(${port}, '127.0.0.1')`]);
  [local] = (await once(server, 'connection')) as [Socket];
});
afterAll(() => {
  child.kill();
  local.destroy();
  server.close();
});

interface Sent {
  readonly key?: string;
  readonly account?: string;
  readonly isVerified?: boolean;
  /** whether the system does not name its process */
  readonly isRemote?: boolean;
  readonly thread?: number;
  readonly params?: object;
  /** whether a fixture sends it before the test has its account */
  readonly isEarly?: boolean;
}

/** @param workers the first has an account. One without `pid` is the sender's process */
async function judge(workers: readonly object[], requests: readonly Sent[]): Promise<string> {
  const tests = new RunningTests();
  const handlers = tests.handlers();
  const common = { name: 'a', pid: child.pid, owner: process.pid, isGroup: false };
  for (const [account, kind] of [
    [ENDED, {}],
    [OF_SET_UP, { isSetUp: true }],
    [OF_GROUP, { isGroup: true }],
  ]) {
    const earlier = await handlers.TestBegin({ ...common, ...kind, name: 'earlier' });
    await handlers.TestAccount({ ...earlier, account });
    await handlers.TestEnd(earlier);
  }
  const own = await handlers.TestBegin({ ...common, ...workers[0] });
  for (const other of workers.slice(1))
    await handlers.TestBegin({ ...common, name: 'b', ...other });
  const send = ({ key = 'testing', account = SHARED, isVerified, isRemote, ...sent }: Sent) => {
    const { thread, params } = sent;
    tests.noteArrival('id', isRemote ? {} : local);
    const caller = {
      principal: parsePrincipal(`arn:aws:iam::${account}:root`),
      region: 'us-east-1',
      credentials: { accessKeyId: key, isUnverified: !isVerified },
      origin: { userAgent: thread && `app/${formatWorkerTag({ pid: child.pid, thread })}` },
    };
    tests.noteRequest({ requestId: 'id', service: 'kms', action: 'Encrypt', caller, params });
  };
  requests.filter(({ isEarly }) => isEarly).forEach(send);
  if (!('lacksAccount' in workers[0])) await handlers.TestAccount({ ...own, account: OWN });
  if ('hasDefault' in workers[0]) await handlers.TestDefaultAccount({ ...own, account: OWN });
  requests.filter(({ isEarly }) => !isEarly).forEach(send);
  const { stray } = await handlers.TestRefusals(own);
  if (!stray) return 'passes';
  return stray.isCertain ? 'fails' : 'warns';
}

const IN_ACCOUNT = { account: OWN, isVerified: true };
const BUILT_IN = { key: 'test' };
const VALID = { key: 'test', isVerified: true };
const EARLIER = { key: 'AKIAKSPNAAAAAAAAAAAA', account: ENDED, isVerified: true };
const naming = (account: string) => ({
  params: { KeyId: `arn:aws:kms:us-east-1:${account}:alias/a` },
});
const IN_VARIABLES = { hasDefault: true };
const REMOTE = { isRemote: true };
const EARLY = { isEarly: true };
const ELSEWHERE = { pid: 1 };
const THREADS = [{ thread: 1 }, { thread: 2 }];

test.for([
  ['a made-up key', 'fails', [{}], [{}]],
  ['a made-up key beside its own', 'fails', [{}], [IN_ACCOUNT, BUILT_IN, {}, BUILT_IN]],
  ['a made-up key that names its account', 'passes', [{}], [{ key: OWN, account: OWN }]],
  ["an earlier fixture's made-up key", 'fails', [{}], [EARLY, IN_ACCOUNT]],
  ["an earlier fixture's built-in key", 'passes', [{}], [{ ...EARLY, ...BUILT_IN }]],
  ["another worker's earlier fixture", 'passes', [ELSEWHERE, {}], [EARLY]],
  ['a verified key', 'passes', [{}], [{ isVerified: true }]],
  ['the valid built-in key', 'passes', [{}], [VALID]],
  ['the valid built-in key instead of its variables', 'fails', [IN_VARIABLES], [VALID]],
  ["an earlier test's key instead of its variables", 'fails', [IN_VARIABLES], [EARLIER]],
  ['a valid key beside its variables', 'passes', [IN_VARIABLES], [VALID, IN_ACCOUNT]],
  ["an earlier test's key after its own", 'fails', [IN_VARIABLES], [IN_ACCOUNT, EARLIER, VALID]],
  ["an earlier test's key and no variables", 'fails', [{}], [EARLIER]],
  ["an earlier test's key in a concurrent test", 'warns', [{}, {}], [EARLIER, IN_ACCOUNT]],
  ["an earlier test's key in another worker", 'passes', [ELSEWHERE, {}], [EARLIER]],
  ["an earlier test's key on its own key", 'fails', [{}], [{ ...EARLIER, ...naming(OWN) }]],
  ["an earlier test's role", 'fails', [{}], [{ ...EARLIER, key: 'ASIAOFASESSION' }]],
  ["an earlier test's key in a module's tear-down", 'passes', [{ continues: true }], [EARLIER]],
  ["an earlier test's key in afterAll", 'passes', [{ isSetUp: true }], [EARLIER]],
  ["a set-up's account", 'passes', [IN_VARIABLES], [{ ...EARLIER, account: OF_SET_UP }]],
  ["a group's account", 'passes', [IN_VARIABLES], [{ ...EARLIER, account: OF_GROUP }]],
  ["a session's account", 'passes', [IN_VARIABLES], [{ ...EARLIER, account: '777777777777' }]],
  [
    'the built-in key on its own key',
    'passes',
    [IN_VARIABLES],
    [VALID, { ...VALID, ...naming(OWN) }],
  ],
  ['the built-in key on a shared key', 'fails', [IN_VARIABLES], [{ ...VALID, ...naming(SHARED) }]],
  ["a user's key instead of its variables", 'passes', [IN_VARIABLES], [{ isVerified: true }]],
  ["another worker's valid key", 'passes', [{ ...IN_VARIABLES, ...ELSEWHERE }, {}], [VALID]],
  ['only the built-in key', 'fails', [{}], [BUILT_IN]],
  ['the built-in key beside its own', 'passes', [{}], [BUILT_IN, IN_ACCOUNT]],
  ['its request beside another worker', 'fails', [{}, ELSEWHERE], [{}]],
  ["another worker's request", 'passes', [ELSEWHERE, {}], [{}]],
  ['the request of a process without a test', 'warns', [ELSEWHERE], [{}]],
  ["its thread's request", 'fails', THREADS, [{ thread: 1 }]],
  ["another thread's request", 'passes', THREADS, [{ thread: 2 }]],
  ["an unknown thread's request", 'warns', [{ thread: 1 }], [{}]],
  ['a concurrent test', 'warns', [{}, {}], [{}]],
  ['a concurrent test and a used account', 'passes', [{}, {}], [{}, IN_ACCOUNT]],
  ["another class's set-up", 'warns', [{}, { isSetUp: true }], [{}]],
  ['parallel subtests', 'fails', [{}, { name: 'a/1' }, { name: 'a/2' }], [{}]],
  ['a parent', 'fails', [{ name: 'b/1' }, {}], [{}]],
  ['a parallel sibling', 'warns', [{ name: 'b/1' }, {}, { name: 'b/2' }], [{}]],
  ["a container's request", 'fails', [{}], [REMOTE]],
  ["a container's request beside another worker", 'warns', [{}, ELSEWHERE], [REMOTE]],
] as const)('with %s, a test that has an account %s', async ([, expected, workers, requests]) => {
  expect(await judge(workers, requests)).toBe(expected);
});

test('a test without an account may use a made-up key', async () => {
  expect(await judge([{ lacksAccount: true }], [EARLY, {}])).toBe('passes');
});

test("a test without an account must not use an ended test's key either", async () => {
  expect(await judge([{ lacksAccount: true }], [EARLIER])).toBe('fails');
});
