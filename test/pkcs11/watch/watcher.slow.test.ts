// @module-tag jq
// @module-tag python
// @module-tag valgrind
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, copyFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { provideArtifact } from '../../../src/native-files/lookup.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { packageFile } from '../../../src/core/package-file.js';
import { CKM } from '../../../src/core/pkcs11.js';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { WATCH } from '../../../src/protocol/p11/watch.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { keyspan as cli } from '../../support/daemon/command.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { PythonApplication } from '../../support/faults/python-application.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const LIBRARY = findModuleLibrary();
const OK = 'CKR_OK';
const directory = new RunDirectory();
const programs = new ModulePrograms();
let keyspan: Keyspan;
let habits: string;
let bare: NodeJS.ProcessEnv;
let watched: NodeJS.ProcessEnv;

beforeAll(async () => {
  habits = await programs.program('habits', { isSanitized: false });
  // it only has to build without warnings
  await programs.softHsmModule();
  keyspan = await startKeyspan({ softhsm: true, hsms: 2 });
  const own = { MODULE: LIBRARY, KEYSPAN_P11_PIN: '1234' };
  bare = { ...process.env, ...prepareToken(directory.path), ...own };
  watched = { ...bare, ...keyspan.env, ...own };
}, 240_000);
afterEach(() => keyspan.clearFaults());
afterAll(async () => {
  await keyspan.stop();
  directory[Symbol.dispose]();
  programs[Symbol.dispose]();
});

async function run(env: NodeJS.ProcessEnv, program: string, ...words: string[]): Promise<string> {
  return (await promisify(execFile)(program, words, { env })).stdout;
}

const operate = <A extends 'Pkcs11Refusals' | 'Status'>(action: A) =>
  callOperator(findHome(keyspan.home), action);

async function startSigning(env = watched): Promise<PythonApplication> {
  const application = new PythonApplication(env);
  await application.expectOk('open a', 'login a', 'generate a', 'init a', 'sign a');
  return application;
}

/** Finds an application's HSM from the trace of a refused call. */
async function findHsm(application: PythonApplication): Promise<string> {
  await application.call('sign a');
  return (await operate('Pkcs11Refusals')).calls.at(-1)?.hsm ?? '';
}

async function lose(verb: 'kill' | 'pause', ...ids: string[]): Promise<void> {
  for (const id of ids) {
    await keyspan.hsm(id)[verb]();
    onTestFinished(() => keyspan.hsm(id).start());
  }
}

describe("a program gets SoftHSM2's results", () => {
  test.each(['threads', 'pointers', 'descriptors', 'sessions', 'reload', 'signal', 'seccomp'])(
    'with the habit "%s", during a check',
    async (habit) => {
      await startCheck(findHome(keyspan.home));
      expect(await run(watched, habits, habit, LIBRARY)).toBe(
        await run(bare, habits, habit, LIBRARY),
      );
      const { calls, unseen } = await readCheck(findHome(keyspan.home));
      expect({ isSeen: calls > 5, unseen }).toEqual({ isSeen: true, unseen: 0 });
    },
  );

  test('and stays clean under valgrind with the habit of leaving fields unset', async () => {
    await startCheck(findHome(keyspan.home));
    const known = `--suppressions=${packageFile('test/pkcs11/watch/loader.supp')}`;
    const words = ['-q', '--error-exitcode=9', known, habits, 'unset', LIBRARY];
    expect(await run(watched, 'valgrind', ...words)).toMatch(/C_EncryptInit.* 0\n/);
  }, 120_000);

  test('while its threads ask before every call', async () => {
    await keyspan.fault({ call: 'C_Encrypt', delay: 1, times: 400 });
    expect(await run(watched, habits, 'threads', LIBRARY)).toMatch(/^(?:0 failures\n){4}0,/);
    expect(await keyspan.faults()).toMatchObject([{ fired: 400 }]);
  });

  test.each(['false', 'true'])('after a fork, with reset_on_fork = %s', async (resets) => {
    const own = prepareToken(temporaryDirectory());
    appendFileSync(own.SOFTHSM2_CONF, `library.reset_on_fork = ${resets}\n`);
    const generate = `--module ${LIBRARY} --pin 1234 --keygen --key-type AES:16`;
    await run({ ...bare, ...own }, 'pkcs11-tool', ...generate.split(' '));
    const forker = await programs.program('forker', { isSanitized: false });
    const real = await run({ ...bare, ...own }, forker, LIBRARY);
    expect(real).toContain(resets === 'true' ? 'encrypt 190' : 'encrypt 0');
    expect(await run({ ...watched, ...own }, forker, LIBRARY)).toBe(real);
  });

  test('and can link to the same functions', async () => {
    const list = async (module = ''): Promise<unknown> =>
      (await run(bare, 'nm', '-D', '--defined-only', module)).match(/\bC_\w+/g);
    expect(await list(watched['KEYSPAN_SOFTHSM_MODULE'])).toEqual(await list(LIBRARY));
  });

  test('while the daemon is stopped, and the check then says what it has missed', async () => {
    await startCheck(findHome(keyspan.home));
    const { pid } = await operate('Status');
    process.kill(pid, 'SIGSTOP');
    const impatient = { ...watched, KEYSPAN_TIMEOUT_FACTOR: '0.01' };
    const output = await run(impatient, habits, 'loop', LIBRARY).finally(() =>
      process.kill(pid, 'SIGCONT'),
    );
    expect(output).toMatch(/^0,/);
    const { calls, unseen } = await readCheck(findHome(keyspan.home));
    expect(unseen).toBeGreaterThan(0);
    expect(calls + unseen).toBe(40_006);
  });

  test('while the daemon is stopped, and a fault waits for another call', async () => {
    await keyspan.fault({ call: 'C_Sign', error: 'CKR_HOST_MEMORY' });
    const { pid } = await operate('Status');
    process.kill(pid, 'SIGSTOP');
    const patient = { ...watched, KEYSPAN_TIMEOUT_FACTOR: '100' };
    const output = await run(patient, habits, 'descriptors', LIBRARY).finally(() =>
      process.kill(pid, 'SIGCONT'),
    );
    expect(output).toMatch(/^0\n/);
  });

  test('after the daemon has been killed, and is watched by the next one', async () => {
    const options = { home: join(temporaryDirectory(), 'home') };
    const up = () =>
      cli(['up', '--detach', '--hsms', '1', '--port', '0', '--softhsm', '--faults'], options);
    onTestFinished(async () => void (await cli(['down', '--delete'], options)));
    await up();
    const variables = JSON.parse((await cli(['env', '--json'], options)).stdout.toString());
    await using application = await startSigning({
      ...bare,
      ...variables,
      KEYSPAN_P11_PIN: '1234',
    });
    const fault = ['fault', 'add', '--call', 'C_SignInit', '--error', 'CKR_HOST_MEMORY'];
    await cli(fault, options);
    const { pid } = await callOperator(findHome(options.home), 'Status');
    process.kill(pid, 'SIGKILL');
    await application.expectOk('init a', 'sign a');
    await waitForExit(pid, 30_000);
    await up();
    await cli(fault, options);
    const results = await application.call('init a', 'init a', 'sign a');
    expect(results).toEqual(['CKR_HOST_MEMORY', OK, OK]);
  }, 120_000);
});

describe('the loss of an HSM', () => {
  test.each(['kill', 'pause'] as const)(
    "by %s ends only its own programs' session objects",
    async (verb) => {
      await using first = await startSigning();
      await using second = await startSigning();
      const id = await findHsm(first);
      await first.expectOk('init a');
      await lose(verb, id);
      expect(
        await first.call('sign a', 'init a', 'info a', 'count a', 'generate a', 'init a'),
      ).toEqual([
        'CKR_OPERATION_NOT_INITIALIZED',
        'CKR_OBJECT_HANDLE_INVALID',
        'user',
        '0 objects',
        OK,
        OK,
      ]);
      await second.expectOk('init a', 'sign a');
    },
  );

  test('is noticed after the HSM is back, and takes a key that cannot be destroyed', async () => {
    const child = spawn(habits, ['twice', LIBRARY], { env: watched });
    await once(child.stdout, 'readable');
    for (const zone of ['a', 'b']) await keyspan.hsm(zone).kill();
    for (const zone of ['a', 'b']) await keyspan.hsm(zone).start();
    child.stdin.end('\n');
    expect(await text(child.stdout)).toMatch(/^0\n82, 0 objects\n/);
  });

  test('fails the calls while no HSM is left', async () => {
    await using application = await startSigning();
    await lose('kill', 'a', 'b');
    expect(await application.call('generate a')).toEqual(['CKR_DEVICE_REMOVED']);
    await expect(run(watched, habits, 'none', LIBRARY)).rejects.toMatchObject({ code: 1 });
    await keyspan.hsm('b').start();
    await application.expectOk('generate a', 'init a', 'sign a');
  });
});

test("an HSM's faults reach calls in a session as partition-call, and others as directory-call", async () => {
  await using application = await startSigning();
  const hsm = await findHsm(application);
  const error = 'CKR_DEVICE_ERROR';
  await keyspan.fault({ hsm, operation: 'directory-call', error });
  expect(await application.call('info a', 'open b', 'open b')).toEqual(['user', error, OK]);
  await keyspan.fault({ hsm, operation: 'partition-call', error });
  expect(await application.call('init a', 'init a', 'sign a')).toEqual([error, OK, OK]);
});

test.each([
  ['gives up', [8], 1],
  ['tries again', [8, 32], 0],
])('a small buffer is reported only if the program gives up: it %s', async (_, sizes, count) => {
  const program = `const library = new (require('pkcs11js').PKCS11)();
    library.load(process.env.MODULE);
    library.C_Initialize();
    const session = library.C_OpenSession(library.C_GetSlotList(true)[0], 4);
    library.C_DigestInit(session, { mechanism: ${CKM.SHA256} });
    for (const size of [${sizes.join()}]) {
      try { library.C_Digest(session, Buffer.alloc(1), Buffer.alloc(size)); } catch {}
    }
    console.log(process.pid);`;
  const pid = Number(await run(watched, process.execPath, '--eval', program));
  const { calls } = await operate('Pkcs11Refusals');
  const own = calls.filter((call) => call.pid === pid).map(({ rv }) => rv);
  expect(own).toEqual(Array(count).fill('CKR_BUFFER_TOO_SMALL'));
});

test('no record has a PIN, a secret key or plaintext', async () => {
  const [folder, secret] = [temporaryDirectory(), 'a'.repeat(32)];
  writeFileSync(
    join(folder, secret),
    new Uint32Array(1_024).fill(WATCH.RUNNING | WATCH.EVERY_CALL | WATCH.CHECK, 0, 1),
  );
  const server = createServer().listen(join(folder, 'sock'));
  onTestFinished(() => void server.close());
  const received = once(server, 'connection').then(([socket]) => buffer(socket));
  const own = {
    KEYSPAN_SOFTHSM_SOCKET: join(folder, 'sock'),
    KEYSPAN_SOFTHSM_SECRET: `${process.getuid?.()}:${secret}`,
  };
  await run({ ...watched, ...own }, habits, 'secrets', LIBRARY);
  const records = (await received).toString('latin1');
  expect(records).toContain('prepared');
  expect(records).not.toContain('secret-');
});

test('$ORIGIN in the path leads to Keyspan too', async () => {
  await startCheck(findHome(keyspan.home));
  await run(watched, habits, 'none', `$ORIGIN/${'../'.repeat(32)}${LIBRARY}`);
  expect((await readCheck(findHome(keyspan.home))).calls).toBe(6);
});

test("another user's program is checked, if it has the secret", async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'only root can become another user');
  const folder = temporaryDirectory();
  const own = prepareToken(folder);
  await run(bare, 'chmod', '-R', 'a+rwX', folder);
  const list = `--reuid=65534 --regid=65534 --clear-groups pkcs11-tool --module ${LIBRARY} -L`;
  const countCalls = async (more: NodeJS.ProcessEnv): Promise<number> => {
    await startCheck(findHome(keyspan.home));
    await run({ ...watched, ...own, ...more }, 'setpriv', ...list.split(' '));
    return (await readCheck(findHome(keyspan.home))).calls;
  };
  const copies = {
    KEYSPAN_SOFTHSM_MODULE: join(folder, 'module.so'),
    LD_AUDIT: join(folder, 'audit.so'),
  };
  // the checkout may be in root's home
  copyFileSync(watched['KEYSPAN_SOFTHSM_MODULE'] ?? '', copies.KEYSPAN_SOFTHSM_MODULE);
  copyFileSync(await provideArtifact('auditLibrary'), copies.LD_AUDIT);
  const secret = watched['KEYSPAN_SOFTHSM_SECRET'] ?? '';
  expect(await countCalls(copies)).toBeGreaterThan(0);
  expect(await countCalls({ ...copies, KEYSPAN_SOFTHSM_SECRET: `0:${'0'.repeat(32)}` })).toBe(0);
  expect(await countCalls({ ...copies, KEYSPAN_SOFTHSM_SECRET: secret.replace('0:', '1:') })).toBe(
    0,
  );
});

test.each([
  ['a missing file', undefined, 'softhsm2.conf" cannot be read'],
  ['a missing directory', 'directories.tokendir = /missing', '/missing does not exist'],
  [
    'an unknown backend',
    'directories.tokendir = .\nobjectstore.backend = tape',
    'a setting is wrong',
  ],
])('the reason for a failed C_Initialize names %s', async (_, settings, reason) => {
  const SOFTHSM2_CONF = join(temporaryDirectory(), 'softhsm2.conf');
  if (settings) writeFileSync(SOFTHSM2_CONF, settings);
  await expect(run({ ...watched, SOFTHSM2_CONF }, habits, 'none', LIBRARY)).rejects.toMatchObject({
    code: 1,
  });
  expect((await operate('Pkcs11Refusals')).calls.at(-1)?.reason).toContain(reason);
});

describe.each([
  ['check', 'could not be recorded'],
  ['drill', 'could not be reached'],
] as const)('a %s that has missed a program fails', (command, message) => {
  const LIST = `pkcs11-tool --module ${LIBRARY} --list-slots`;
  const STATUS = `${process.execPath} ${packageFile('dist/cli/keyspan.cjs')} status --json`;

  test.each([
    [
      'the control file was deleted',
      `find "$(dirname "\${KEYSPAN_SOFTHSM_SOCKET:?}")" -type f -delete; ${LIST}`,
    ],
    [
      'the daemon was out of descriptors',
      `node ${packageFile('test/support/pkcs11/without-descriptors.mjs')} $(${STATUS} | jq .pid) ` +
        LIST,
    ],
  ])('if %s', async (_, script) => {
    using own = new RunDirectory(command);
    const words = ['--hsms', '1', '--', 'sh', '-c', `${LIST}; ${script}`];
    const { code, stdout, stderr } = await own.run(words, prepareToken(temporaryDirectory()));
    expect(stdout + stderr).toContain(message);
    expect(code).not.toBe(0);
  });
});

describe('run --softhsm', () => {
  const RUN = ['--hsms', '1', '--softhsm'];
  const SHOW = ['--', 'sh', '-c', 'echo "$AWS_REGION ${AWS_ENDPOINT_URL:-none}"'];
  const OWN = { AWS_REGION: 'eu-west-1', AWS_ENDPOINT_URL: undefined };

  test('names the directory for which softhsm2-util fails, and says where --token is', async () => {
    const SOFTHSM2_CONF = join(temporaryDirectory(), 'softhsm2.conf');
    writeFileSync(SOFTHSM2_CONF, 'directories.tokendir = /missing # a comment\n');
    const words = [...RUN, '--token', 'ci:1234', '--', 'softhsm2-util', '--show-slots'];
    const { stderr } = await directory.run(words, { SOFTHSM2_CONF });
    expect(stderr).toContain('the token directory /missing does not exist');
    expect(stderr).toContain('The tokens of --token are in');
  });

  test("warns that it replaces the job's AWS variables, unless it keeps them", async () => {
    expect((await directory.run([...RUN, ...SHOW], OWN)).stderr).toMatch(/AWS_REGION.*--keep-aws/);
    const kept = await directory.run([...RUN, '--keep-aws', ...SHOW], OWN);
    expect(kept.stdout).toBe('eu-west-1 none\n');
    expect(kept.stderr).not.toContain('AWS_');
  });
});
