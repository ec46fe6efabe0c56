import { hash } from 'node:crypto';
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { mountLoopDisk } from './loop-disk.js';

function describeEntry(path: string): string {
  const found = lstatSync(path);
  if (found.isSymbolicLink()) return `a link to ${readlinkSync(path)}`;
  const content = found.isFile() ? hash('sha256', readFileSync(path)) : 'no file';
  return `${found.mode.toString(8)} ${found.uid}:${found.gid} ${content}`;
}

function describeTree(folder: string): Record<string, string> {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return Object.fromEntries(names.map((name) => [name, describeEntry(join(folder, name))]));
}

/** Asserts that a power failure at this moment would change no name, content, mode or owner. */
export async function expectFlushed(disk: Awaited<ReturnType<typeof mountLoopDisk>>, within = '.') {
  const found = describeTree(join(await disk.copy(), within));
  expect(found).toEqual(describeTree(join(disk.folder, within)));
}
