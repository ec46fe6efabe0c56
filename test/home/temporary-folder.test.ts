import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createTemporaryFolder, findAbandonedFolders } from '../../src/home/temporary-folder.js';
import { findHome } from '../../src/home/find-home.js';

test('a folder is not abandoned if its owner is in another container', () => {
  const place = mkdtempSync(join(tmpdir(), 'keyspan-'));
  vi.stubEnv('TMPDIR', place);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(place, { recursive: true });
  });
  const [own, released] = [createTemporaryFolder(), join(place, 'keyspan-run-7-abcdef')];
  for (const folder of [own, released, join(place, 'keyspan-run-7-1-abcdef')]) {
    const mark = findHome(folder).ephemeralMark;
    mkdirSync(dirname(mark), { recursive: true });
    writeFileSync(mark, JSON.stringify({ pid: 2 ** 30, startedAt: '1' }));
  }
  expect(findAbandonedFolders().sort()).toEqual([own, released].sort());
});
