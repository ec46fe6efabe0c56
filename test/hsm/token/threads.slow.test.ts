import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

const UNWRAPS = 300;
const ENCRYPTS = 20_000;

test('a worker writes keys to the token while the main thread works on it', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'keyspan-threads-'));
  try {
    const program = packageFile('test/support/hsm/token-stress.mjs');
    const args = [program, directory, String(UNWRAPS), String(ENCRYPTS)];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    const report: unknown = JSON.parse(stdout);
    expect(report).toMatchObject({
      // every key that the worker created passed its proof in the main thread
      proved: UNWRAPS,
      // the main thread destroyed every third key
      listed: UNWRAPS - Math.floor(UNWRAPS / 3),
      retired: 0,
    });
    expect((report as { encrypted: number }).encrypted).toBeGreaterThanOrEqual(ENCRYPTS);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
