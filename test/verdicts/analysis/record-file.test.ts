import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readRecordFile, RecordFile } from '../../../src/verdicts/analysis/record-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const disk = vi.hoisted(() => ({ isFull: false }));
vi.mock('node:fs', async (load) => {
  const fs = await load();
  const unlessFull = (write) => (file, text) => {
    write(file, disk.isFull ? text.slice(0, 9) : text);
    if (disk.isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
  };
  return {
    ...fs,
    writeFileSync: unlessFull(fs.writeFileSync),
    appendFileSync: unlessFull(fs.appendFileSync),
  };
});

const content = {
  record: { version: 1, gaps: [] },
  permissions: { uses: [], isTruncated: false, hasUploads: false },
};

function begin(folder: string) {
  const read = vi.fn(() => content);
  const file = new RecordFile(folder, { read, announce: vi.fn(), stop: vi.fn() });
  file.begin();
  return { file, read, path: join(folder, readdirSync(folder)[0]) };
}

test('anyone may read a record, whatever the umask', () => {
  const parent = join(temporaryDirectory(), 'new');
  const before = process.umask(0o077);
  onTestFinished(() => void process.umask(before));
  const { path } = begin(join(parent, 'reports'));
  const modes = [parent, join(parent, 'reports'), path].map((one) => statSync(one).mode & 0o777);
  expect(modes).toEqual([0o755, 0o755, 0o644]);
});

test('a full disk empties the record, and does not get it again with each request', () => {
  const folder = temporaryDirectory();
  const { file, read, path } = begin(folder);
  disk.isFull = true;
  for (let i = 0; i < 100; i++) file.addPermissions(content.permissions);
  disk.isFull = false;
  expect(read.mock.calls.length).toBeLessThan(5);
  expect(readdirSync(folder)).toHaveLength(1);
  expect(() => readRecordFile(path)).toThrow('incomplete');
  file.finish(content.record);
  expect(readRecordFile(path)).toMatchObject(content);
});

test('a gap that only an earlier release wrote is left out', () => {
  const { file, path } = begin(temporaryDirectory());
  const kept = { kind: 'unreviewed-cluster', subject: '', count: 1 };
  file.finish({ ...content.record, gaps: [{ ...kept, kind: 'early-fields' }, kept] });
  expect(readRecordFile(path).record.gaps).toEqual([kept]);
});
