import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { Home } from '../core/home-paths.js';
import { writeCopy } from '../core/text/copied-file.js';
import { callLongRunning } from '../installation/operator-client.js';
import type { SeedResult } from '../protocol/keyspan/operator.js';
import type { SeedMode } from '../protocol/seed-rule.js';

/**
 * Has the daemon apply a seed, which it reads from a file.
 * @param seed the path of a seed file, or its content
 */
export async function sendSeed(
  home: Home,
  seed: string | object,
  mode: SeedMode,
): Promise<SeedResult> {
  if (typeof seed === 'string') {
    return await callLongRunning(home, 'Seed', { path: resolve(seed), mode });
  }
  using folder = mkdtempDisposableSync(join(tmpdir(), 'keyspan-seed-'));
  const path = join(folder.path, 'seed.json');
  writeCopy(path, JSON.stringify(seed));
  return await sendSeed(home, path, mode);
}
