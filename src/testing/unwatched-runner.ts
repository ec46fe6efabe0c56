import { readFileSync, realpathSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';
import { locateSoftHsm } from '../core/pkcs11-libraries/softhsm-library.js';
import { line } from '../core/text/printable-text.js';

/**
 * Only a process that starts with the installation's variables is watched.
 * @returns a warning if the tests' process has loaded the watched library past Keyspan
 */
export function warnOfUnwatched(
  pid: number,
  env: Readonly<Record<string, string>>,
): string | undefined {
  const { KEYSPAN_SOFTHSM_LIBRARY: library, KEYSPAN_SOFTHSM_MODULE: watcher } = env;
  if (!library || !watcher) return undefined;
  const maps = tryOr(() => readFileSync(`/proc/${pid}/maps`, 'utf8'), '');
  const isLoaded = (path: string): boolean =>
    tryOr(() => maps.includes(` ${realpathSync(path)}\n`), false);
  if (!isLoaded(library) || isLoaded(watcher) || locateSoftHsm(library).isInstalled)
    return undefined;
  return (
    line`Warning: the tests' own process has loaded ${library}, but is not watched, so it gets ` +
    'no faults. Start the tests with keyspan run, and give it the same options.'
  );
}
