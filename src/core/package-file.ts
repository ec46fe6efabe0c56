import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * Resolves a path relative to the package root. Child processes and worker threads always run the
 * code in `dist`, even when the caller runs from `src`, as tests do. This module and the bundles
 * that contain it (scripts/build/pack.mjs) must be two folders below the root.
 */
export function packageFile(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url));
}

/** The version of the package. */
export function readVersion(): string {
  const text = readFileSync(packageFile('package.json'), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
