// A test's wrong PINs count for as long as that test runs, whatever other workers do meanwhile.
// @module-tag long
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { packageFile } from '../../src/core/package-file.js';
import { SENDER_HEADER } from '../../src/core/processes/sender.js';
import { Keyspan } from '../../src/testing/keyspan.js';
import { cloudhsmCli } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import type { RawSocket } from '../support/daemon/raw-socket.js';

const FAILURES_MAX = LIMITS.hsm_login_failures_max;
const REFUSED = 'HsmCredentialsRefused';
const LOCKED = 'HsmUserLocked';
const WRONG = 'a-wrong-password';

let daemon: DaemonFixture;
let keyspan: Keyspan;
let username: string;
let password: string;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2, ephemeral: true });
  keyspan = await Keyspan.at(daemon.home);
  [username, password] = keyspan.pkcs11.pin.split(':');
});
afterAll(async () => {
  await keyspan?.stop();
  await daemon?.[Symbol.asyncDispose]();
});

/** Starts a process that stands for another worker, and returns its id. */
function startWorker(): number {
  const child = spawn('sleep', ['600']);
  onTestFinished(() => void child.kill());
  return child.pid;
}

/** plain WebSockets, by the process that each claims to be */
const sockets = new Map<number | undefined, RawSocket>();

/** Logs in, and returns the error's code or `works`. */
async function logIn(attempt: string, pid?: number): Promise<string> {
  const headers = pid === undefined ? {} : { [SENDER_HEADER]: String(pid) };
  const socket = sockets.get(pid) ?? (await daemon.socket({ headers }));
  sockets.set(pid, socket);
  const params = { username, role: 'crypto-user', password: attempt };
  return (await socket.call('UserLogin', params)).error?.code ?? 'works';
}

async function failLogins(count: number, pid?: number): Promise<void> {
  for (let failures = 0; failures < count; failures += 1) {
    expect(await logIn(WRONG, pid)).toBe(REFUSED);
  }
}

/** Each function tries one wrong PIN from this process, or from a descendant of it. */
const CLIENTS = {
  async 'the JavaScript client'(own: Keyspan) {
    const session = (await own.client()).session({ username, password: WRONG });
    await expect(session).rejects.toMatchObject({ code: REFUSED });
  },
  'a client that does not name its process': () => failLogins(1),
  async 'cloudhsm-cli'({ home }: Keyspan) {
    const env = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: `${username}:${WRONG}` };
    const { stdout } = await cloudhsmCli(['key', 'list'], { home, env });
    expect(String(stdout)).toContain('Incorrect authentication credentials');
  },
  async 'pkcs11-tool in a script'({ env, pkcs11 }: Keyspan) {
    const script = `pkcs11-tool --module ${pkcs11.module} -O --pin ${username}:${WRONG} || true`;
    const options = { env: { ...process.env, ...env } };
    const { stderr } = await promisify(execFile)('sh', ['-c', script], options);
    expect(stderr).toContain('CKR_PIN_INCORRECT');
  },
};

test.each(Object.entries(CLIENTS))(
  "wrong PINs from %s count until their test ends, beside other workers' tests",
  async (_, tryWrongPin) => {
    const other = { pid: startWorker() };
    await using _long = await keyspan.beginTestOf({ pid: startWorker() }, 'long');
    const own = await keyspan.beginTest('own');
    for (let failures = 0; failures < FAILURES_MAX; failures += 1) {
      await using _short = await keyspan.beginTestOf(other, 'short');
      await tryWrongPin(own);
    }
    expect(await logIn(password)).toBe(LOCKED);
    await own.stop();
    expect(await logIn(password)).toBe('works');
  },
);

test.each([
  ['another worker', () => ({ pid: startWorker() })],
  ['another thread', () => ({ pid: process.pid, thread: 7 })],
  ['the same worker', () => ({ pid: process.pid })],
])('wrong PINs do not add up beside a long test of %s', async (_, describeWorker) => {
  await using _long = await keyspan.beginTestOf(describeWorker(), 'long');
  for (let round = 0; round <= FAILURES_MAX; round += 1) {
    await using _short = await keyspan.beginTest('short');
    await failLogins(1);
  }
  expect(await logIn(password)).toBe('works');
});

/** A thread that reports the system's id of itself, and then tries a wrong PIN for each message. */
const THREAD = `
  const { parentPort, workerData } = require('node:worker_threads');
  const { spawnSync } = require('node:child_process');
  const { library, module, username, password } = workerData;
  const pin = username + ':' + password;
  const WAYS = {
    async client() {
      const client = await require(library).KeyspanClient.connect();
      await client.session({ username, password }).catch(() => undefined);
      await client.close();
    },
    child: () => spawnSync('pkcs11-tool', ['--module', module, '-O', '--pin', pin]),
  };
  parentPort.on('message', async (way) => parentPort.postMessage(void (await WAYS[way]())));
  parentPort.postMessage(require('node:fs').readlinkSync('/proc/thread-self').split('/').pop());`;

test.each(['client', 'child'])(
  "wrong PINs from a thread's %s count while the tests of another thread end",
  async (way) => {
    const library = packageFile('dist/library/client.cjs');
    const workerData = { library, module: keyspan.pkcs11.module, username, password: WRONG };
    const env = { ...process.env, ...keyspan.env };
    const thread = new Worker(THREAD, { eval: true, workerData, env });
    onTestFinished(async () => void (await thread.terminate()));
    const owner = Number(await once(thread, 'message'));
    const { pid } = process;

    const own = await keyspan.beginTestOf({ pid, thread: thread.threadId, owner }, 'own');
    for (let failures = 0; failures < FAILURES_MAX; failures += 1) {
      await using _short = await keyspan.beginTestOf({ pid, thread: thread.threadId + 1 }, 'short');
      thread.postMessage(way);
      await once(thread, 'message');
    }
    expect(await logIn(password)).toBe(LOCKED);
    await own.stop();
    expect(await logIn(password)).toBe('works');
  },
);

test.each([
  ['wrong', LOCKED],
  ['right', 'works'],
])("five %s PINs during another test's lockout decide what follows it", async (kind, outcome) => {
  const pid = startWorker();
  const other = await keyspan.beginTestOf({ pid }, 'other');
  await using _own = await keyspan.beginTest('own');
  await failLogins(FAILURES_MAX, pid);
  for (let attempts = 0; attempts < FAILURES_MAX; attempts += 1) {
    expect(await logIn(kind === 'wrong' ? WRONG : password)).toBe(LOCKED);
  }
  await other.stop();
  expect(await logIn(password)).toBe(outcome);
});

test('wrong PINs from an unknown worker count until all tests of that time have ended', async () => {
  const first = await keyspan.beginTestOf({ pid: startWorker() }, 'first');
  const second = await keyspan.beginTestOf({ pid: startWorker() }, 'second');
  await failLogins(FAILURES_MAX);
  await using _later = await keyspan.beginTestOf({ pid: startWorker() }, 'later');
  await first.stop();
  expect(await logIn(password)).toBe(LOCKED);
  await second.stop();
  expect(await logIn(password)).toBe('works');
});

test('a test loses none of its failures if other tests end during its logins', async () => {
  const pid = startWorker();
  for (let round = 0; round < 4; round += 1) {
    await using _own = await keyspan.beginTest('own');
    for (let failures = 1; failures < FAILURES_MAX; failures += 1) {
      const short = await keyspan.beginTestOf({ pid }, 'short');
      await failLogins(1, pid);
      await Promise.all([failLogins(1), short.stop()]);
    }
    await failLogins(1);
    expect(await logIn(password)).toBe(LOCKED);
  }
});

test('after any history, the user is locked by five failures of running tests in a row', async () => {
  const pids = [startWorker(), startWorker(), startWorker()];
  const step = fc.record({
    pid: fc.constantFrom(...pids),
    action: fc.constantFrom('fail', 'fail', 'fail', 'fail', 'fail', 'end', 'succeed'),
  });
  const begin = (pid: number) => keyspan.beginTestOf({ pid }, 'generated');

  const property = fc.property(fc.array(step, { minLength: 30 }), async (history) => {
    const tests = new Map<number, Keyspan>();
    /** the worker of each failure that counts */
    let counted: number[] = [];
    try {
      for (const pid of pids) tests.set(pid, await begin(pid));
      for (const { pid, action } of history) {
        if (action === 'end') {
          await tests.get(pid).stop();
          tests.set(pid, await begin(pid));
          counted = counted.filter((sender) => sender !== pid);
          continue;
        }
        const isLocked = counted.length >= FAILURES_MAX;
        const [attempt, outcome] = action === 'fail' ? [WRONG, REFUSED] : [password, 'works'];
        expect(await logIn(attempt, pid)).toBe(isLocked ? LOCKED : outcome);
        if (action === 'fail') counted.push(pid);
        else if (!isLocked) counted = [];
      }
    } finally {
      for (const running of tests.values()) await running.stop();
    }
  });
  await fc.assert(property, { numRuns: 4 });
});
