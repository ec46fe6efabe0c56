import { readdirSync, readlinkSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tryOr } from '../../../src/core/fallback.js';
import { openFileSource } from '../../../src/core/files/file-source.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const listOpenFiles = (): string[] =>
  readdirSync('/proc/self/fd').map((fd) => tryOr(() => readlinkSync(`/proc/self/fd/${fd}`), ''));

test('the signal closes a file that its reader has left, and fails the next read', async () => {
  const path = join(realpathSync(temporaryDirectory()), 'file');
  writeFileSync(path, Buffer.alloc(2 << 20));
  const closing = new AbortController();
  const chunks = openFileSource(path, closing.signal)[Symbol.asyncIterator]();
  await chunks.next();
  expect(listOpenFiles()).toContain(path);
  closing.abort();
  await expect.poll(listOpenFiles).not.toContain(path);
  await expect(chunks.next()).rejects.toMatchObject({ name: 'AbortError' });
});
