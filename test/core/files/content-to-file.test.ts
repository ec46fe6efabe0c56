import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { writeOutputFile } from '../../../src/terminal/file-target.js';
import { clearReports, writeReport } from '../../../src/verdicts/runner/report-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const NOBODY = 60_001;

function prepare(content: string) {
  const root = temporaryDirectory();
  fs.chmodSync(root, 0o755);
  const folder = join(root, 'folder');
  fs.mkdirSync(folder);
  const out = join(folder, 'out');
  fs.writeFileSync(out, content);
  fs.chmodSync(out, 0o640);
  return { folder, out };
}

const describeFile = (path: string): string =>
  `${fs.readFileSync(path, 'utf8')} ${(fs.statSync(path).mode & 0o777).toString(8)}`;

test.each([
  [false, 'new 640'],
  [true, 'new 600'],
])('with isPrivate %s, a file is replaced, and never written into', (isPrivate, result) => {
  const { folder, out } = prepare('old');
  fs.linkSync(out, join(folder, 'hard'));
  fs.symlinkSync('out', join(folder, 'soft'));
  writeOutputFile(join(folder, 'soft'), 'new', { isPrivate });
  const files = fs.readdirSync(folder).map((name) => describeFile(join(folder, name)));
  expect(files).toEqual(['old 640', result, result]);
});

describe('a writable file in a read-only folder', () => {
  /** Root may write anywhere, so it works as another user. */
  function inClosedFolder(out: string, work: () => void): void {
    const folder = join(out, '..');
    fs.chmodSync(folder, 0o555);
    onTestFinished(() => fs.chmodSync(folder, 0o755));
    if (process.geteuid?.() !== 0) return work();
    fs.chownSync(out, NOBODY, -1);
    process.seteuid?.(NOBODY);
    try {
      work();
    } finally {
      process.seteuid?.(0);
    }
  }

  test.each([
    ['has content', 'old', false],
    ['would get a secret', '', true],
  ])('is refused if it %s', (_, content, isPrivate) => {
    const { out } = prepare(content);
    const write = () => inClosedFolder(out, () => writeOutputFile(out, 'new', { isPrivate }));
    expect(write).toThrow('you need write access to its folder');
    expect(describeFile(out)).toBe(`${content} 640`);
  });

  test('can be a report', () => {
    const { out } = prepare('old');
    inClosedFolder(out, () => {
      clearReports({ report: out });
      writeReport(out, {});
    });
    expect(describeFile(out)).toBe('{}\n 640');
  });

  test('is refused before the run as a baseline that would be updated', () => {
    const { out } = prepare('old');
    const clear = () => inClosedFolder(out, () => clearReports({ report: out, baseline: out }));
    expect(clear).toThrow('you need write access to its folder');
    expect(describeFile(out)).toBe('old 640');
  });
});
