import { statSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { beforeEach, expect, test, vi } from 'vitest';
import { SecretKey } from '../../../../src/aws/s3/encryption/secret-key.js';
import { ObjectFiles } from '../../../../src/aws/s3/files/object-files.js';
import { flushPath } from '../../../../src/core/files/flush.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

vi.mock('../../../../src/core/files/flush.js', { spy: true });

const FIRST = '01'.repeat(16);
const SECOND = '02'.repeat(16);

beforeEach(() => void vi.mocked(flushPath).mockReset());

function openFiles({ flushes }: { flushes: boolean }) {
  const home = temporaryDirectory();
  const directory = join(home, 'objects', 'store');
  const files = new ObjectFiles({
    directory,
    flushes,
    isBusy: () => false,
    requestSweep: () => undefined,
  });
  const write = (name: string): Promise<number> =>
    files.write(name, new SecretKey(), Readable.from([Buffer.from('a letter')]));
  return { home, directory, files, write };
}

const listFlushed = (): string[] => vi.mocked(flushPath).mock.calls.map(([path]) => path);

test('a write flushes its file and folder, and the parents of new folders', async () => {
  const { home, directory, files, write } = openFiles({ flushes: true });
  await write(FIRST);
  expect(listFlushed()).toEqual([join(home, 'objects'), home, files.locate(FIRST), directory]);
  vi.mocked(flushPath).mockClear();
  await write(SECOND);
  expect(listFlushed()).toEqual([files.locate(SECOND), directory]);
});

test('a file is complete when it is flushed', async () => {
  const { files, write } = openFiles({ flushes: true });
  const sizes = new Map<string, number>();
  vi.mocked(flushPath).mockImplementation(async (path) => {
    sizes.set(path, statSync(path).size);
  });
  await write(FIRST);
  const path = files.locate(FIRST);
  expect(sizes.get(path)).toBe(statSync(path).size);
});

test('a write whose flush fails is an error, and leaves no file', async () => {
  const { files, write } = openFiles({ flushes: true });
  await write(FIRST);
  vi.mocked(flushPath).mockRejectedValueOnce(new Error('the disk failed'));
  await expect(write(SECOND)).rejects.toThrow('the disk failed');
  expect(await files.list()).toEqual([FIRST]);
});

test('a file stays while the store is an old copy, and a sweep is requested', async () => {
  const { directory, write } = openFiles({ flushes: false });
  await write(FIRST);
  const [isStoreBehind, requestSweep] = [vi.fn(() => true), vi.fn()];
  const files = new ObjectFiles({ directory, isBusy: () => false, isStoreBehind, requestSweep });
  await files.discard([FIRST]);
  expect(await files.list()).toEqual([FIRST]);
  expect(requestSweep).toHaveBeenCalledOnce();
  isStoreBehind.mockReturnValue(false);
  await files.discard([FIRST]);
  expect(await files.list()).toEqual([]);
});

test('an ephemeral installation flushes nothing', async () => {
  await openFiles({ flushes: false }).write(FIRST);
  expect(listFlushed()).toEqual([]);
});
