// @module-tag disk
// @module-tag loop-disk
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findHome } from '../../src/home/find-home.js';
import { keyspan } from '../support/daemon/command.js';
import { mountLoopDisk } from '../support/faults/loop-disk.js';
import { expectFlushed } from '../support/faults/power-failure.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

async function start(root: string, options: string) {
  const run = async (line: string): Promise<void> => {
    const { code, stderr } = await keyspan(line.split(' '), { home: root });
    expect(code, stderr).toBe(0);
  };
  onTestFinished(() => run('down'));
  await run(`up --detach --port 0 ${options}`);
  return run;
}

test('the token of a removed HSM stays deleted', async () => {
  // on ext4, the store's next commit would flush the removal too
  const disk = await mountLoopDisk();
  const home = findHome(temporaryDirectory());
  mkdirSync(join(disk.folder, 'hsms'));
  symlinkSync(join(disk.folder, 'hsms'), home.hsms);
  const run = await start(home.root, '--hsms 2');
  const [removed, kept] = readdirSync(home.hsms);
  await run(`hsm remove ${removed}`);
  expect(readdirSync(join(await disk.copy(), 'hsms'))).toEqual([kept]);
});

test("a home's client and new certificate survive, and a deleted home stays deleted", async () => {
  const disk = await mountLoopDisk();
  const home = findHome(join(disk.folder, 'home'));
  const run = await start(home.root, '--hsms 1 --cloudhsm');
  await run(`cert revoke ${home.clientCertificate}`);
  const copy = await disk.copy();
  const client = join(home.public, 'cloudhsm');
  const files = ['etc/keyspan.json', 'etc/cloudhsm-cli.cfg', 'bin/cloudhsm-cli'];
  const paths = [
    home.clientCertificate,
    home.clientKey,
    ...files.map((name) => join(client, name)),
  ];
  for (const path of paths) {
    const found = readFileSync(join(copy, relative(disk.folder, path)), 'utf8');
    expect.soft(found, path).toBe(readFileSync(path, 'utf8'));
  }

  await run('down --delete --yes');
  await expectFlushed(disk);
});
