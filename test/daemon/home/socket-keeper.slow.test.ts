// A logout removes XDG_RUNTIME_DIR, and a later login may create it again.
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { inShell } from '../../support/daemon/shell.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOL = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --login';

async function start(options: string) {
  const folder = temporaryDirectory();
  const env = { KEYSPAN_HOME: join(folder, 'home'), XDG_RUNTIME_DIR: join(folder, 'run') };
  mkdirSync(env.XDG_RUNTIME_DIR, { mode: 0o700 });
  const run = async (script: string): Promise<string> => {
    const { stdout, stderr } = await inShell(`set -e\n${script}\necho succeeded`, { env });
    expect(stdout, stderr).toMatch(/succeeded\n$/);
    return stdout;
  };
  onTestFinished(async () => void (await run('keyspan down')));
  await run(`keyspan up --detach --port 0 --hsms 1 ${options}`);
  return { run, base: env.XDG_RUNTIME_DIR, findCurrent: () => findHome(env.KEYSPAN_HOME) };
}

describe.each([
  ['is empty', true],
  ['is gone', false],
])('after XDG_RUNTIME_DIR %s', (_state, isCreatedAgain) => {
  function logOut(base: string): void {
    // in one step, because the daemon would refill a folder that is being emptied
    renameSync(base, `${base}.old`);
    rmSync(`${base}.old`, { recursive: true });
    if (isCreatedAgain) mkdirSync(base, { mode: 0o700 });
  }

  test('the installation stays in order', MANY_STEPS, async () => {
    const { run, base, findCurrent } = await start('');
    const before = findCurrent();
    const findHsm = async () => (await callOperator(before, 'Status')).cluster.hsms[0];
    const { id, pid } = await findHsm();
    const useToken = () =>
      run(`eval "$(keyspan env)"; ${TOOL} --pin "$CLOUDHSM_PIN" --list-objects`);
    logOut(base);

    await step('commands wait for the sockets, also with the old paths', async () => {
      expect(await run('keyspan up --detach')).toContain('Already running');
      expect(await findHsm()).toMatchObject({ pid, state: 'ACTIVE' });
      expect(dirname(findCurrent().runtime) === base).toBe(isCreatedAgain);
      expect(existsSync(base)).toBe(isCreatedAgain);
      await useToken();
    });

    await step('the daemon connects to a running HSM again', async () => {
      await run(`keyspan hsm pause ${id}; keyspan hsm resume ${id}`);
      await expect.poll(findHsm).toMatchObject({ pid, state: 'ACTIVE' });
    });

    await step('a killed HSM comes back', async () => {
      signal(pid, 'SIGKILL');
      await expect.poll(async () => (await findHsm()).pid ?? pid).not.toBe(pid);
      await expect.poll(findHsm).toMatchObject({ state: 'ACTIVE' });
      await useToken();
    });

    await step('a damaged record is written again', async () => {
      const { daemonRecord, runtime } = findCurrent();
      writeFileSync(daemonRecord, '{damaged');
      await expect.poll(() => findCurrent().runtime).toBe(runtime);
    });

    await step('a stop removes the new sockets', async () => {
      const { runtime } = findCurrent();
      await run('keyspan down');
      expect(existsSync(runtime)).toBe(false);
    });
  });

  test("the softhsm profile's tokens keep their keys, and take more", MANY_STEPS, async () => {
    const { run, base } = await start('--token app:1234');
    const use = (words: string) =>
      run(`eval "$(keyspan env)"; ${TOOL} --token-label app --pin 1234 ${words}`);
    await use('--keygen --key-type AES:32 --label before');
    logOut(base);
    await run('keyspan status');
    await use('--keygen --key-type AES:32 --label after');
    const labels = (await use('--list-objects')).match(/(?<=label: +)\w+/g);
    expect(labels.toSorted()).toEqual(['after', 'before']);
  });
});

test('only a socket that has vanished is opened again', MANY_STEPS, async () => {
  const { base, findCurrent } = await start('');
  const { operatorSocket, pkcs11Socket, daemonRecord, runtime } = findCurrent();

  await step('a command that has just connected gets its answer', async () => {
    const early = connect(operatorSocket);
    await once(early, 'connect');
    const { ino } = statSync(operatorSocket);
    rmSync(pkcs11Socket);
    await expect.poll(() => existsSync(pkcs11Socket)).toBe(true);
    expect(statSync(operatorSocket).ino).toBe(ino);
    early.write('GET /metrics HTTP/1.1\r\nHost: keyspan\r\nConnection: close\r\n\r\n');
    expect(Buffer.concat(await early.toArray()).toString()).toMatch(/^HTTP\/1.1 200/);
  });

  await step("a nested up's link stays while that installation is stopped", async () => {
    const stopped = join(base, 'stopped.sock');
    symlinkSync(stopped, `${pkcs11Socket}.link`);
    renameSync(`${pkcs11Socket}.link`, pkcs11Socket);
    // the same check repairs the record, which shows that it has run
    writeFileSync(daemonRecord, '{damaged');
    await expect.poll(() => readFileSync(daemonRecord, 'utf8')).toContain(runtime);
    expect(readlinkSync(pkcs11Socket)).toBe(stopped);
  });
});
