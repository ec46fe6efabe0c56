import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { signalUnlessGone } from '../../../src/core/processes/process-identity.js';
import { findHome } from '../../../src/home/find-home.js';
import { findStatus } from '../../../src/installation/operator-client.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

interface Reply {
  readonly id: number | null;
  readonly result: { home: string; account: { aws: { region: string } } };
  readonly error?: { code: string; message: string };
}

/** Starts an engine, and returns a function that sends a line, if any, and reads a reply. */
function startEngine(
  place: RunDirectory,
  cwd: string,
  variables = {},
): (line?: string) => Promise<Reply> {
  const words = [packageFile('dist/cli/keyspan.cjs'), 'kit', '--protocol=1', '--share=run'];
  const env = { ...place.environment, ...variables };
  const { stdin, stdout } = spawn(process.execPath, words, { cwd, env });
  const replies = createInterface(stdout)[Symbol.asyncIterator]();
  return async (line) => {
    if (line !== undefined) stdin.write(`${line}\n`);
    return JSON.parse(String((await replies.next()).value)) as Reply;
  };
}

function createProject(region: string): string {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'keyspan.config.yaml'), `hsms: 1\nregion: ${region}\n`);
  return folder;
}

test("workers share an installation only if they read the same project's settings", async () => {
  using place = new RunDirectory();
  const [first, second] = [createProject('eu-west-1'), createProject('eu-west-2')];
  const engines = [first, first, second].map((folder) => startEngine(place, folder));
  const results = await Promise.all(engines.map(async (ask) => (await ask()).result));
  const regions = results.map(({ account }) => account.aws.region);
  expect(regions).toEqual(['eu-west-1', 'eu-west-1', 'eu-west-2']);
  expect(results[1]?.home).toBe(results[0]?.home);
});

test("a kit's tests do not inherit AWS's client of another home", async () => {
  await using other = await startKeyspan({ hsms: 1 });
  using place = new RunDirectory();
  const prefix = join(other.home, 'public/cloudhsm');
  const { PATH } = place.environment;
  const inherited = { KEYSPAN_CLOUDHSM_PREFIX: prefix, PATH: `${prefix}/bin:${PATH}` };
  const ask = startEngine(place, createProject('eu-west-1'), inherited);
  expect((await ask()).result.account).toMatchObject({
    env: { PATH },
    unset: expect.arrayContaining(['KEYSPAN_CLOUDHSM_PREFIX']),
  });
});

test('says that a request is not JSON, and that the daemon has ended', async () => {
  using place = new RunDirectory();
  const ask = startEngine(place, createProject('eu-west-1'));
  const home = findHome((await ask()).result.home);
  expect(await ask('{"id":1,"method":"advance","params":{"by":NaN}}')).toEqual({
    id: null,
    error: { code: 'KeyspanUsage', message: 'The request is not valid JSON.' },
  });

  const { pid } = (await findStatus(home)) ?? expect.unreachable();
  process.kill(pid, 'SIGKILL');
  await expect
    .poll(async () => (await ask('{"id":2,"method":"now"}')).error?.message)
    .toMatch(/^Keyspan's daemon has ended during the tests/);
});

test.each([
  ['keeps a key from after the death, and the next worker warns', true],
  ['restores the snapshot if nothing has changed since', false],
])('an engine that outlives its worker %s', async (_, hasLateKey) => {
  await using keyspan = await startKeyspan({ hsms: 3 });
  const { kms } = await keyspan.client();
  const words = [process.execPath, packageFile('dist/cli/keyspan.cjs'), 'kit', '--protocol=1'];
  const env = { ...process.env, KEYSPAN_HOME: keyspan.home };
  const worker = spawn('sh', ['-c', '"$@"; true', 'sh', ...words], { env, detached: true });
  const group = -Number(worker.pid);
  onTestFinished(() => signalUnlessGone(group, 'SIGKILL'));
  const replies = createInterface(worker.stdout)[Symbol.asyncIterator]();
  const call = async (method: string, params: object): Promise<void> => {
    worker.stdin.write(`${JSON.stringify({ id: 1, method, params })}\n`);
    expect(JSON.parse(String((await replies.next()).value))).toHaveProperty('result');
  };
  await replies.next();
  await call('begin', { name: 'outer', group: true });
  await call('restoreAfterTest', { test: 1 });
  const early = await kms.createKey();
  await call('begin', { name: 'inner' });
  await call('restoreAfterTest', { test: 2 });
  await call('token', { test: 2 });
  await call('hsm', { test: 2, name: 'a', action: 'kill' });

  // the engine is suspended, so that the key always comes before its clean-up
  process.kill(group, 'SIGSTOP');
  worker.kill('SIGKILL');
  await once(worker, 'exit');
  const late = hasLateKey ? await kms.createKey() : undefined;
  process.kill(group, 'SIGCONT');

  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  await using next = await keyspan.beginTestOf({ pid: process.pid, warn }, 'next');
  expect(await next.hsm('a').status()).toMatchObject({ state: 'ACTIVE' });
  if (late) {
    expect(await kms.describeKey(late.KeyId)).toMatchObject({ KeyState: 'Enabled' });
    expect(warnings).toEqual([expect.stringMatching(/during "outer".* was not restored/)]);
  } else {
    await expect(kms.describeKey(early.KeyId)).rejects.toMatchObject({ code: 'NotFoundException' });
    expect(warnings).toEqual([]);
  }
});
