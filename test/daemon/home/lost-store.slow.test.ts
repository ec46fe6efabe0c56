import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const OPTIONS = { hsms: 1, port: 0 };

test('an empty store stops the start, and neither it nor an old one costs a backup', async () => {
  const daemon = DaemonFixture.ofTest();
  const { home } = daemon;
  const stopAndSaveStore = async () => {
    await daemon.down();
    const copy = temporaryDirectory();
    cpSync(home.store, copy, { recursive: true });
    return copy;
  };
  const startWith = async (copy: string) => {
    await daemon.down();
    rmSync(home.store, { recursive: true });
    cpSync(copy, home.store, { recursive: true });
    await daemon.up(OPTIONS);
  };
  await daemon.up(OPTIONS);
  const old = await stopAndSaveStore();
  await daemon.up(OPTIONS);
  const { id } = await callOperator(home, 'BackupCreate', {});
  const current = await stopAndSaveStore();
  const before = { hsms: readdirSync(home.hsms), certificates: daemon.pems() };

  const empty = temporaryDirectory();
  writeFileSync(join(empty, 'store.db'), '');
  await expect(startWith(empty)).rejects.toThrow('but its database is empty or missing');
  expect({ hsms: readdirSync(home.hsms), certificates: daemon.pems() }).toEqual(before);

  await startWith(old);
  await startWith(current);
  expect(await callOperator(home, 'BackupShow', { id })).toMatchObject({ state: 'READY' });
});
