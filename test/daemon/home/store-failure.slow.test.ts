// What a daemon does, and what a start says, when the store's disk or files are in trouble.
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { constants } from 'node:os';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { DATABASE_FILE, isKeptFile, JOURNAL_FILE } from '../../../src/core/home-paths.js';
import { findHome } from '../../../src/home/find-home.js';
import { openDatabase } from '../../../src/store/sqlite/sqlite-driver.js';
import { keyspan } from '../../support/daemon/command.js';
import { Installation } from '../../support/daemon/installation.js';
import { buildFailingDisk } from '../../support/faults/failing-disk.js';
import { freePort } from '../../support/free-port.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const UP = ['up', '--detach', '--port', '0'];

/** A stopped home with the key `app`. */
async function createHome() {
  const installation = await Installation.up('--port', '0', '--hsms', '1');
  onTestFinished(() => installation[Symbol.asyncDispose]());
  const run = (...words: string[]) => installation.keyspan(...words);
  const succeed = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...words);
    expect(code, stderr).toBe(0);
    return String(stdout);
  };
  await succeed('key', 'create', '--alias', 'app');
  await succeed('down');
  const home = findHome(installation.home);
  return { home, run, succeed, database: join(home.store, DATABASE_FILE) };
}

/** Leaves the files as a kill in the middle of a commit does. */
function interruptCommit(store: string): void {
  const paths = [DATABASE_FILE, JOURNAL_FILE].map((name) => join(store, name));
  const db = openDatabase(join(store, DATABASE_FILE));
  db.exec('PRAGMA cache_size = 1; BEGIN; UPDATE entries SET value = zeroblob(5000)');
  const files = paths.map((path) => [path, readFileSync(path)] as const);
  db.close();
  for (const [path, content] of files) writeFileSync(path, content);
}

test('a daemon outlasts a disk error, or else exits with its cause', MANY_STEPS, async () => {
  const { home, run, succeed } = await createHome();
  const { faultFile, env } = buildFailingDisk();
  const breakDisk = (call: string, first: number) =>
    writeFileSync(faultFile, `${call} ${constants.errno.EIO} ${first} 1000000`);
  const foreground = keyspan(['up', '--port', '0'], { home: home.root, env });
  await expect.poll(async () => (await run('key', 'list')).code, { timeout: 60_000 }).toBe(0);

  await step('an I/O error is not called a full disk, and passes', async () => {
    breakDisk('write', 1);
    const { stderr } = await run('key', 'create');
    expect(stderr).toContain('The disk refused a write');
    expect(await succeed('key', 'list')).toContain('alias/app');
    rmSync(faultFile);
    await succeed('key', 'create', '--alias', 'later');
  });

  await step("a commit's last flush keeps failing", async () => {
    breakDisk('flush', 4);
    await run('key', 'create');
    // the first daemon may still be stopping
    await succeed(...UP);
    const { code, stderr } = await foreground;
    expect([code, stderr]).toEqual([1, expect.stringMatching(/The store stopped: .*flush/)]);
    expect(await succeed('key', 'list')).toContain('alias/later');
  });
});

test('nothing is ready while the disk refuses to undo a change', MANY_STEPS, async () => {
  const { home, run, succeed } = await createHome();
  const { faultFile, env } = buildFailingDisk();
  const [port, xksPort] = [await freePort(), await freePort()];
  const up = ['up', '--detach', `--port=${port}`, `--xks-port=${xksPort}`];
  expect((await keyspan(up, { home: home.root, env })).code).toBe(0);
  const clientDir = join(temporaryDirectory(), 'client');
  const principal = 'arn:aws:iam::123456789012:user/service';
  await succeed('cert', 'issue', '--kms-only', '--principal', principal, '--out', clientDir);
  await using idle = await KeyspanClient.connect({ clientDir });
  const ping = (url: string): string =>
    execFileSync('curl', ['-sk', '-o/dev/null', '-w%{http_code}', url], { encoding: 'utf8' });
  const probe = () => [
    ping(`http://127.0.0.1:${port}/ping`),
    ping(`https://127.0.0.1:${xksPort}/ping`),
    idle.readiness,
  ];
  const readStatus = async () => JSON.parse(await succeed('status', '--json'));
  const ready = ['200', '200', { isReady: true, endpoint: idle.endpoint }];
  const notReady = { isReady: false, reason: 'disk-error' };

  await step('a full disk changes nothing, because reads work', async () => {
    writeFileSync(faultFile, `write ${constants.errno.ENOSPC} 1 1000000`);
    expect((await run('key', 'create')).stderr).toContain('full');
    expect(probe()).toEqual(ready);
    expect(await readStatus()).toMatchObject({ state: 'READY' });
    rmSync(faultFile);
  });

  await step('a journal that cannot be emptied leaves the change in the file', async () => {
    writeFileSync(faultFile, `truncate ${constants.errno.EIO} 1 1000000`);
    expect((await run('key', 'create')).code).not.toBe(0);
    await expect.poll(probe).toEqual(['503', '503', notReady]);
    await using late = await KeyspanClient.connect({ clientDir });
    expect(late.readiness).toEqual(notReady);
    expect(await readStatus()).toMatchObject({
      state: 'UNAVAILABLE',
      diskError: true,
      warnings: [expect.stringContaining('refuses to undo a change')],
    });
    expect(String((await run('doctor')).stdout)).toContain('refuses to undo a change');
  });

  await step('the daemon recovers without a request', async () => {
    rmSync(faultFile);
    await expect.poll(probe, { timeout: 20_000 }).toEqual(ready);
    expect(await readStatus()).not.toHaveProperty('diskError');
    await succeed('key', 'create');
  });
});

test('kept copies are limited, and named only where they can help', MANY_STEPS, async () => {
  const { home, run, succeed, database } = await createHome();
  const listKept = () => readdirSync(home.store).filter(isKeptFile).sort();
  const recover = async (): Promise<string[]> => {
    const before = listKept();
    interruptCommit(home.store);
    await succeed(...UP);
    await succeed('down');
    return listKept().filter((name) => !before.includes(name));
  };
  const old = readFileSync(database);

  await step('a busy port has nothing to do with them', async () => {
    await using server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    interruptCommit(home.store);
    const { port } = server.address() as AddressInfo;
    const { code, stderr } = await run('up', '--detach', '--port', String(port));
    expect([code, stderr]).toEqual([1, expect.stringContaining(String(port))]);
    expect(stderr).not.toContain('.stale-');
  });

  await step('those of a failed start and of an old store stay', async () => {
    await succeed(...UP);
    await succeed('key', 'create', '--alias', 'newer');
    await succeed('down');
    const current = readFileSync(database);
    writeFileSync(database, old);
    await recover();
    writeFileSync(database, current);
    const others = listKept();
    expect(others).toHaveLength(4);
    await recover();
    const newest = [...(await recover()), ...(await recover()), ...(await recover())];
    expect(listKept()).toEqual([...others, ...newest].sort());
  });

  for (const content of ['', 'damaged'.repeat(1_000)]) {
    await step(`they repair a database of ${content.length} bytes`, async () => {
      writeFileSync(database, content);
      const { stderr } = await run(...UP);
      expect(stderr).toContain(`Move ${database} out of its folder`);
      rmSync(database);
      const [suffix = ''] = /\.stale-\w+/.exec(stderr) ?? [];
      for (const name of listKept().filter((kept) => kept.endsWith(suffix))) {
        const path = join(home.store, name);
        writeFileSync(path.slice(0, -suffix.length), readFileSync(path));
      }
      await succeed(...UP);
      expect(await succeed('key', 'list')).toContain('alias/newer');
      await succeed('down');
    });
  }
});

test('a reader of the database is not called a daemon', MANY_STEPS, async () => {
  const { run, succeed, database } = await createHome();
  const reader = openDatabase(database);
  reader.exec('BEGIN; SELECT count(*) FROM entries');
  const { stderr } = await run(...UP);
  reader.close();
  expect(stderr).toContain(`Another program has locked ${database}`);
  expect(stderr).not.toContain('keyspan down');
  await succeed(...UP);
});
