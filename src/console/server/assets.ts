import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { packageFile } from '../../core/package-file.js';

export interface Asset {
  readonly type: string;
  readonly content: Buffer;
}

/** The kinds of files that scripts/build/pack-console.mjs writes. */
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/**
 * Reads all files at once, so that no request ever names a file.
 * @returns the files by their paths on the server
 */
export async function readAssets(): Promise<ReadonlyMap<string, Asset>> {
  const folder = packageFile('dist/console/pages');
  const assets = new Map<string, Asset>();
  for (const file of await readdir(folder)) {
    const type = TYPES[extname(file)];
    const path = file === 'page.html' ? '/' : `/${file}`;
    if (type) assets.set(path, { type, content: await readFile(join(folder, file)) });
  }
  return assets;
}
