import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * The absolute path of a file of the package, given relative to its root. Processes and worker
 * threads always run what is in `dist`, also when the caller runs from `src`, as tests do. This
 * module and the bundles that contain it (scripts/pack.mjs) must stand two folders below the root.
 */
export function packageFile(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url));
}

/** The version of the package. */
export function readVersion(): string {
  const text = readFileSync(packageFile('package.json'), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
