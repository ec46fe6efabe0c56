import { readFile } from 'node:fs/promises';
import { packageFile } from '../../core/package-file.js';

export interface Asset {
  readonly type: string;
  readonly content: Buffer;
}

/** The files that scripts/pack-console.mjs writes, by their paths on the server. */
const FILES = [
  ['/', 'page.html', 'text/html; charset=utf-8'],
  ['/console.js', 'console.js', 'text/javascript; charset=utf-8'],
  ['/console.css', 'console.css', 'text/css; charset=utf-8'],
  ['/icon.svg', 'icon.svg', 'image/svg+xml'],
] as const;

/** Reads all files at once, so that no request ever names a file. */
export async function readAssets(): Promise<ReadonlyMap<string, Asset>> {
  const assets = FILES.map(async ([path, file, type]) => {
    const content = await readFile(packageFile(`dist/console/pages/${file}`));
    return [path, { type, content }] as const;
  });
  return new Map(await Promise.all(assets));
}
