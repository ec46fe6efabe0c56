// @module-tag disk
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import { findRunning, startTime } from '../../../src/core/processes/process-identity.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { inShell } from '../../support/daemon/shell.js';

let folder: string;
let home: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'keyspan-up-'));
  home = join(folder, 'home');
});
afterEach(async () => {
  await run(['down', '--delete', '--yes']);
  rmSync(folder, { recursive: true, force: true });
});

const run = (args: readonly string[], env: Record<string, string> = {}): Promise<Outcome> =>
  keyspan(args, { home, env });
const UP = ['up', '--detach', '--hsms', '1', '--port', '0', '--json'];
const statusIn = ({ code, stdout, stderr }: Outcome): StatusDocument => {
  expect([code, stderr]).toEqual([0, '']);
  return JSON.parse(stdout.toString()) as StatusDocument;
};
const files = (): string[] => readdirSync(home, { recursive: true, encoding: 'utf8' }).sort();
const inFolder = (name: string): string => {
  const path = join(folder, name);
  mkdirSync(path, { mode: 0o700 });
  return path;
};

test.each([['a persistent home'], ['an ephemeral home', '--ephemeral']])(
  'concurrent starts create one daemon: %s',
  async (_, ...more) => {
    for (const round of ['new', 'killed']) {
      const outcomes = await Promise.all([1, 2, 3].map(() => run([...UP, ...more])));
      const pids = new Set(outcomes.map((outcome) => statusIn(outcome).pid));
      expect([round, pids.size]).toEqual([round, 1]);
      for (const pid of pids) process.kill(pid, 'SIGKILL');
    }
  },
);

describe('a running installation', () => {
  test('is found from any shell and by any path', async () => {
    const { pid, endpoints } = statusIn(await run(UP, { XDG_RUNTIME_DIR: inFolder('run') }));
    const elsewhere = { XDG_RUNTIME_DIR: inFolder('other'), TMPDIR: '/' };
    expect(statusIn(await run(['status', '--json'], elsewhere)).pid).toBe(pid);
    expect(statusIn(await run(UP, elsewhere)).pid).toBe(pid);
    const variables = (await run(['pkcs11', 'env'], elsewhere)).stdout.toString();
    expect(variables).toContain(endpoints.pkcs11);
    const link = join(folder, 'link');
    symlinkSync(home, link);
    const down = await run(['down', '--delete', '--yes', '--home', link], elsewhere);
    expect(down.stdout.toString()).toMatch(/^Stopped/);
    expect(findHome(home).root).toBe(home);
    expect(existsSync(join(home, 'secrets'))).toBe(false);
  });

  test('warns about each option of up that differs, and about no other', async () => {
    const same = '--faults --auth any --name a.test --metrics 0 --time-scale 0 --eni-mode ports';
    statusIn(await run([...UP, ...same.split(' ')]));
    statusIn(await run([...UP, ...same.split(' '), '--bind', '127.0.0.1']));
    const differing = `--hsms 2 --no-cluster --ephemeral --region eu-west-1 --account 111122223333
      --port 1 --metrics 1 --xks-port 0 --time-scale 1 --eni-mode addresses --bind 127.0.0.2
      --name b.test --auth verify --check-principals --pkcs11-group staff`.split(/\s+(?=--)/);
    const ignored = async (options: readonly string[]): Promise<string[]> => {
      const { code, stderr } = await run(['up', '--detach', ...options.join(' ').split(' ')]);
      expect(code).toBe(0);
      return stderr.match(/(?<=^Warning: ).*(?= is ignored: )/gm) ?? [];
    };
    expect((await ignored(differing)).toSorted()).toEqual(differing.toSorted());
    await run(['down']);
    // a restart does not change these either
    const lasting = ['--hsms 2', '--region eu-west-1', '--eni-mode addresses'];
    expect(await ignored([...lasting, '--port 0'])).toEqual(lasting);
  });

  test('warns about variables and keyspan.yaml values that differ, and shows no secret', async () => {
    const file = join(home, 'keyspan.yaml');
    const same = 'port: 0\nnames: [a.test]\nkms: { requestQuotas: true }\n';
    const unchanged = `${same}attestationRoots: roots.pem\n`;
    const key = { KEYSPAN_ACCESS_KEY_ID: 'AKIDONE', KEYSPAN_SECRET_ACCESS_KEY: 'first-secret' };
    mkdirSync(home, { recursive: true, mode: 0o700 });
    writeFileSync(file, `${unchanged}grantDelayMs: 5\n`);
    statusIn(await run(UP, key));
    expect(JSON.stringify(statusIn(await run(UP, key)))).not.toContain('first-secret');

    writeFileSync(file, `${unchanged}grantDelayMs: 6\nxksPort: 0\nauth: any\n`);
    const env = { ...key, KEYSPAN_SECRET_ACCESS_KEY: 'second-secret', KEYSPAN_P11_USER: 'bob' };
    const { code, stderr } = await run(['up', '--auth', 'verify'], env);
    expect(code).toBe(0);
    expect(stderr.match(/(?<=^Warning: ).*(?= is ignored: )/gm)).toEqual([
      'KEYSPAN_SECRET_ACCESS_KEY',
      `grantDelayMs in ${file}`,
      `xksPort in ${file}`,
      'KEYSPAN_P11_USER',
    ]);
    expect(stderr).toContain('is running with grantDelayMs: 5.');
    expect(stderr).not.toContain('-secret');

    writeFileSync(file, 'hsm: 1\n');
    const invalid = await run(['up']);
    expect([invalid.code, invalid.stderr]).toEqual([0, expect.stringContaining('setting hsm.')]);
  });

  test('reads a seed from a pipe, as a starting one does', async () => {
    const key = (digit: number): string =>
      `<(echo 'keys: [{id: 1234abcd-12ab-34cd-56ef-12345678900${digit}}]')`;
    const script = `keyspan ${UP.join(' ')} --seed ${key(1)} > /dev/null
      keyspan up --seed ${key(2)} > /dev/null
      keyspan call ListKeys | grep -c KeyId
      echo 'keys: 1' | keyspan up --seed /dev/stdin || ls "$TMPDIR" | grep keyspan-run`;
    const env = { KEYSPAN_HOME: home, TMPDIR: inFolder('t') };
    const { stdout, stderr } = await inShell(script, { env });
    expect(stdout).toBe('2\n');
    expect(stderr).toContain('The seed /dev/stdin cannot be used');
  });

  test('can be stopped after its sockets were deleted', async () => {
    const runtime = inFolder('run');
    const { pid } = statusIn(await run(UP, { XDG_RUNTIME_DIR: runtime }));
    rmSync(runtime, { recursive: true });
    expect((await run(['down', '--delete', '--yes'])).stdout.toString()).toMatch(/^Stopped/);
    expect(startTime(pid)).toBeUndefined();
    expect(existsSync(home)).toBe(false);
  });

  test('keeps running in the foreground when its output is closed', async () => {
    const words = [packageFile('dist/cli/keyspan.cjs'), 'up', '--hsms', '1', '--port', '0'];
    const env = { ...process.env, KEYSPAN_HOME: home };
    const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    child.stdout.destroy();
    child.stderr.destroy();
    const record = findHome(home).daemonRecord;
    await expect.poll(() => findRunning(record)).toBeDefined();
    await expect.poll(async () => (await run(['status'])).code).toBe(0);
    await expect
      .poll(async () => JSON.parse((await run(['status', '--json'])).stdout.toString()) as object)
      .toMatchObject({ state: 'READY' });
    expect(child.exitCode).toBeNull();
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([0, null]);
    expect(findRunning(record)).toBeUndefined();
  });
});

test('a folder with other files is refused and left unchanged', async () => {
  mkdirSync(join(home, 'public'), { recursive: true });
  writeFileSync(join(home, 'public/index.html'), '');
  for (const args of [UP, [...UP, '--ephemeral'], ['down', '--delete', '--yes']]) {
    const { code, stderr } = await run(args);
    expect([code, stderr]).toEqual([1, expect.stringContaining('KeyspanRefused')]);
  }
  expect(files()).toEqual(['public', 'public/index.html']);
});

test("the user's files in an ephemeral home are kept", async () => {
  statusIn(await run([...UP, '--ephemeral']));
  writeFileSync(join(home, 'public/index.html'), '');
  expect((await run(['down'])).code).toBe(0);
  expect(files()).toEqual(['public', 'public/index.html']);
});
