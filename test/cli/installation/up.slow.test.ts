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
    const down = await run(['down', '--home', link], elsewhere);
    expect(down.stdout.toString()).toMatch(/^Stopped/);
    await run(['down', '--delete', '--yes'], elsewhere);
    expect(findHome(home).root).toBe(home);
    expect(existsSync(join(home, 'secrets'))).toBe(false);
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
