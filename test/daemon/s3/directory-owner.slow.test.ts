// Real homes that share an s3Directory, after they were moved, copied and restored.
import { execFileSync } from 'node:child_process';
import { realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, expect, onTestFinished, test } from 'vitest';
import { S3Scene, textOf } from '../../support/aws/s3-scene.js';
import { keyspan } from '../../support/daemon/command.js';
import { refused } from '../../support/refusal.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const Bucket = 'letters';
const CLAIM = ['cluster', 'discard-unknown', '--all', '--claim-s3-directory'];

const locate = ({ daemon }: S3Scene): string => daemon.home.root;
const run = (scene: S3Scene, ...words: string[]) => keyspan(words, { home: locate(scene) });
const say = async (scene: S3Scene, ...words: string[]): Promise<string> =>
  (await run(scene, ...words)).stdout.toString();

/** A scene whose home does not exist yet. */
function prepareScene(): S3Scene {
  const scene = new S3Scene();
  onTestFinished(() => scene[Symbol.asyncDispose]());
  scene.options = { hsms: 1, port: 0 };
  rmSync(locate(scene), { recursive: true });
  return scene;
}

/** Starts a home that has these objects in an s3Directory. */
async function startOriginal(...keys: string[]) {
  const directory = temporaryDirectory();
  const original = new S3Scene();
  onTestFinished(() => original[Symbol.asyncDispose]());
  writeFileSync(original.daemon.home.config, JSON.stringify({ s3Directory: directory }));
  original.options = { hsms: 1, port: 0 };
  await original.start();
  await original.s3.createBucket({ Bucket });
  for (const Key of keys) await original.s3.putObject({ Bucket, Key, Body: Key });
  const countFiles = (): number =>
    original.files(directory).filter((path) => !path.endsWith('.json')).length;
  return { original, countFiles };
}

test('a moved home frees files once it has claimed the directory', MANY_STEPS, async () => {
  const { original, countFiles } = await startOriginal('first', 'second', 'kept');
  const oldPath = realpathSync(locate(original));
  const moved = prepareScene();
  const copy = prepareScene();
  const saved = join(temporaryDirectory(), 'home');
  await original.daemon.down();
  // between file systems, `mv` copies a home in this way, and then removes it
  for (const target of [locate(moved), locate(copy), saved]) {
    execFileSync('cp', ['-a', oldPath, target]);
  }
  await moved.start();

  await step('a claim is refused while the original exists', async () => {
    await moved.s3.deleteObject({ Bucket, Key: 'first' });
    const claim = moved.operate('ClusterDiscardUnknown', { claimS3Directory: true });
    await expect(claim).rejects.toThrow(refused('KeyspanRefused'));
    expect(await say(moved, 'cluster', 'check')).not.toContain('--claim-s3-directory');
    expect(countFiles()).toBe(3);
  });

  await step('a missing path alone deletes nothing', async () => {
    rmSync(oldPath, { recursive: true });
    const said = await say(moved, 'cluster', 'discard-unknown', '--all');
    expect(said).toContain(`no longer at ${oldPath}`);
    expect(JSON.parse(await say(moved, 'cluster', 'check', '--json'))).toMatchObject({
      clean: true,
      unknownObjectFiles: { count: 1, isShared: true, missingOwner: oldPath },
    });
    expect(countFiles()).toBe(3);
  });

  await step(
    'a second copy learns that the owner is gone, before it has unknown files',
    async () => {
      await copy.start();
      expect(await say(copy, 'cluster', 'check')).toContain(`no longer at ${oldPath}`);
    },
  );

  await step('the advised command claims the directory', async () => {
    const advised = /for good: keyspan (.*)/.exec(await say(moved, 'cluster', 'check'))?.[1];
    assert(advised);
    expect(await say(moved, ...advised.split(' '))).toContain('deleted 1 unknown S3 file');
    await moved.daemon.down();
    await moved.start();
    await moved.s3.deleteObject({ Bucket, Key: 'second' });
    await expect.poll(countFiles).toBe(1);
  });

  await step('the second copy and a restored original leave the files alone', async () => {
    execFileSync('mv', [saved, oldPath]);
    await original.start();
    for (const scene of [copy, original]) {
      expect((await run(scene, ...CLAIM)).stderr).toContain(realpathSync(locate(moved)));
      await scene.s3.deleteObject({ Bucket, Key: 'kept' });
      await scene.daemon.down();
    }
    expect(await textOf(moved.s3.getObject({ Bucket, Key: 'kept' }))).toBe('kept');
  });
});

test('a home that was renamed while it ran stays the owner', MANY_STEPS, async () => {
  const { original, countFiles } = await startOriginal('deleted');
  const renamed = prepareScene();
  renameSync(locate(original), locate(renamed));
  // another installation at the old path is not the recorded owner
  const other = prepareScene();
  await other.start();
  await other.daemon.down();
  renameSync(locate(other), locate(original));
  await original.daemon.down();

  await renamed.start();
  await renamed.s3.deleteObject({ Bucket, Key: 'deleted' });
  await expect.poll(countFiles).toBe(0);
});
