import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { FaultScene } from '../support/faults/fault-scene.js';
import { smallDisk } from '../support/faults/full-disk.js';
import {
  bytesOf,
  md5,
  MIB,
  outcome,
  S3Scene,
  textOf,
  uploadParts,
  withKms,
} from '../support/aws/s3-scene.js';
import { killDaemonAt } from '../support/faults/stepped-fault.js';
import { sample } from '../support/sample.js';

const object = { Bucket: 'letters', Key: 'a' };
const SEED = { buckets: [{ name: 'letters', kmsKey: 'alias/aws/s3' }] };

describe('a reader gets the old object or the new one, and no file is left over', () => {
  let scene: S3Scene;
  beforeAll(async () => {
    scene = await S3Scene.open({ faults: true }, SEED);
    await scene.s3.putObject({ ...object, Key: 'source', Body: 'new' });
  });
  afterAll(() => scene?.[Symbol.asyncDispose]());

  const WRITES = {
    put: async () => () => scene.s3.putObject({ ...object, Body: 'new' }),
    copy: async () => () => scene.s3.copyObject({ ...object, CopySource: 'letters/source' }),
    completion: async () => {
      const upload = await uploadParts(scene.s3, object, ['new', 'left out']);
      upload.MultipartUpload.Parts.pop();
      return () => scene.s3.completeMultipartUpload(upload);
    },
  };

  test.each(
    sample(
      [
        ['put', 'object.written', 'old'],
        ['put', 'object.committed', 'new'],
        ['copy', 'object.written', 'old'],
        ['copy', 'object.committed', 'new'],
        ['completion', 'upload.completing', 'old'],
        ['completion', 'upload.ended', 'new'],
      ] as const,
      4,
    ),
  )('when the daemon is killed in a %s at %s', async (kind, step, expected) => {
    await scene.s3.putObject({ ...object, Body: 'old' });
    const write = await WRITES[kind]();
    await killDaemonAt(scene as unknown as FaultScene, step, write);
    await scene.connect();
    expect(await textOf(scene.s3.getObject(object))).toBe(expected);
    // an upload that was not completed keeps its parts, and the client repeats its request
    if (kind === 'completion') await write();
    await expect.poll(() => scene.files()).toHaveLength(2);
    expect(await textOf(scene.s3.getObject(object))).toBe(kind === 'completion' ? 'new' : expected);
  });
});

test('a full disk fails an upload and keeps the old object', async () => {
  await using scene = new S3Scene();
  const { daemon } = scene;
  const directory = join(daemon.home.root, 'elsewhere');
  mkdirSync(directory);
  writeFileSync(daemon.home.config, 's3Directory: elsewhere');
  using disk = smallDisk(directory, 2_048);
  scene.options = { hsms: 1, port: 0, seed: daemon.writeSeed(SEED) };
  await scene.start();
  await scene.s3.putObject({ ...object, Body: 'old' });
  const put = () => outcome(scene.s3.putObject({ ...object, Body: randomBytes(MIB) }));
  disk.fill(daemon.pid);
  expect(await put()).toMatch(/^500 InternalError: The disk .* is full/);
  disk.free(daemon.pid);
  expect(scene.files(directory)).toHaveLength(1);
  expect(await textOf(scene.s3.getObject(object))).toBe('old');
  expect(await put()).toBe('ok');
});

test('killing an HSM fails no transfer', async () => {
  await using scene = await S3Scene.open({ hsms: 3 }, SEED);
  const [{ s3 }, Body] = [scene, randomBytes(MIB)];
  const encryption = withKms(await scene.key());
  const state = { transfers: 0, isOver: false };
  const transfer = async (Key: string): Promise<void> => {
    while (!state.isOver) {
      await s3.putObject({ ...object, Key, Body, ...encryption });
      expect(md5(await bytesOf(s3.getObject({ ...object, Key })))).toBe(md5(Body));
      state.transfers += 1;
    }
  };
  const kill = async (): Promise<void> => {
    for (const { pid } of (await scene.daemon.hsms()).slice(0, 2)) {
      const before = state.transfers;
      process.kill(pid ?? Number.NaN, 'SIGKILL');
      await expect.poll(() => state.transfers).toBeGreaterThan(before + 6);
    }
  };
  await Promise.all([
    ...['a', 'b', 'c'].map(transfer),
    kill().finally(() => (state.isOver = true)),
  ]);
});
