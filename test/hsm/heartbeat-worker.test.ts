import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const POLLING = { timeout: 30_000, interval: 10 };

test("the heartbeat thread reports whether the main thread's event loop is running", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-beats-'));
  const file = join(folder, 'beats');
  const fd = openSync(file, 'w');
  const turns = new Int32Array(new SharedArrayBuffer(4));
  const path = packageFile('dist/hsm/heartbeat-worker.cjs');
  const worker = new Worker(path, { workerData: { fd, intervalMs: 20, turns } });
  onTestFinished(async () => {
    await worker.terminate();
    closeSync(fd);
    rmSync(folder, { recursive: true });
  });
  const beats = (): string => readFileSync(file, 'utf8');
  await expect.poll(beats, POLLING).toMatch(/^ab{3}/);
  const before = beats().length;
  Atomics.add(turns, 0, 1);
  await expect.poll(() => beats().slice(before), POLLING).toMatch(/^b*ab/);
});
