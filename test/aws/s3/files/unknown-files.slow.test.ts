// An old database or a copy of the home deletes no file that it does not know.
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import { S3Scene, textOf, uploadParts } from '../../../support/aws/s3-scene.js';
import { keyspan } from '../../../support/daemon/command.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../../support/machines/follower.js';
import { MANY_STEPS } from '../../../support/step.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const SEED = { buckets: [{ name: 'letters' }] };
const Bucket = 'letters';

const put = ({ s3 }: S3Scene, Key: string, Body = Key) => s3.putObject({ Bucket, Key, Body });
const get = ({ s3 }: S3Scene, Key: string) => textOf(s3.getObject({ Bucket, Key }));

async function run({ daemon }: S3Scene, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await keyspan(words, { home: daemon.home.root });
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

test('newer objects outlive an old database until they are discarded', MANY_STEPS, async () => {
  needsOneMachine(NO_SNAPSHOTS);
  await using scene = await S3Scene.open({}, SEED);
  const { store } = scene.daemon.home;
  const other = `${temporaryDirectory()}/store`;
  const swapDatabases = async (): Promise<void> => {
    await scene.daemon.down();
    renameSync(store, `${other}.next`);
    renameSync(other, store);
    renameSync(`${other}.next`, other);
    await scene.start();
    await run(scene, 'store', 'adopt');
  };
  await scene.daemon.down();
  cpSync(store, other, { recursive: true });
  await scene.start();
  await put(scene, 'small');
  const large = { Bucket, Key: 'large' };
  await scene.s3.completeMultipartUpload(await uploadParts(scene.s3, large, ['large']));

  await swapDatabases();
  // a restore makes the daemon sweep
  const { id } = await callOperator(scene.daemon.home, 'SnapshotTake', {});
  await put(scene, 'undone');
  await callOperator(scene.daemon.home, 'SnapshotRestore', { id });
  await expect.poll(() => scene.files().length).toBeLessThan(3);
  expect(await run(scene, 'cluster', 'check')).toMatch(/2 unknown S3 files[^]*discard-unknown/);
  await swapDatabases();
  expect([await get(scene, 'small'), await get(scene, 'large')]).toEqual(['small', 'large']);

  await swapDatabases();
  await put(scene, 'kept');
  expect(await run(scene, 'cluster', 'discard-unknown', '--all')).toContain('deleted 2 unknown');
  expect(scene.files()).toHaveLength(1);
  expect(await get(scene, 'kept')).toBe('kept');
});

test('a copy with the same directory deletes only its own files', MANY_STEPS, async () => {
  needsOneMachine('s3Directory is refused with etcd');
  const directory = temporaryDirectory();
  await using original = new S3Scene();
  await using copy = new S3Scene();
  writeFileSync(original.daemon.home.config, JSON.stringify({ s3Directory: directory }));
  original.options = { hsms: 1, port: 0, seed: original.daemon.writeSeed(SEED) };
  copy.options = { port: 0 };
  await original.start();
  for (const key of ['replaced', 'deleted']) await put(original, key);
  await original.daemon.down();
  rmSync(copy.daemon.home.root, { recursive: true });
  cpSync(original.daemon.home.root, copy.daemon.home.root, { recursive: true });
  await original.start();
  await put(original, 'newer');

  await copy.start();
  expect(await get(copy, 'deleted')).toBe('deleted');
  await copy.s3.deleteObject({ Bucket, Key: 'deleted' });
  for (const text of ['first', 'second']) await put(copy, 'replaced', text);
  expect(await run(copy, 'cluster', 'discard-unknown', '--all')).toContain('skipped 3 unknown');
  expect(original.files(directory)).toHaveLength(4);

  await original.daemon.down();
  await original.start();
  for (const key of ['replaced', 'deleted', 'newer']) expect(await get(original, key)).toBe(key);
  expect(await run(original, 'cluster', 'check')).toContain('1 unknown S3 file');
  expect(await get(copy, 'replaced')).toBe('second');
});

test('the files that a snapshot has kept go after a kill, unless it was restored', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  await using scene = await S3Scene.open({}, SEED);
  const { home } = scene.daemon;
  for (const key of ['revived', 'deleted']) await put(scene, key);
  const { id } = await callOperator(home, 'SnapshotTake', {});
  await scene.s3.deleteObject({ Bucket, Key: 'revived' });
  await put(scene, 'undone');
  await callOperator(home, 'SnapshotRestore', { id });
  await scene.s3.deleteObject({ Bucket, Key: 'deleted' });
  await scene.daemon.kill();
  await scene.start();
  await expect.poll(() => scene.files()).toHaveLength(1);
  expect(await get(scene, 'revived')).toBe('revived');
});
