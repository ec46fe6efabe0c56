import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { tryOr } from '../../../src/core/fallback.js';
import type { Home } from '../../../src/core/home-paths.js';
import { removeHome } from '../../../src/home/home-contents.js';

export const UNRECOGNIZED =
  'files that `down --delete` leaves in the home (if Keyspan wrote them, add them to ' +
  'src/home/home-contents.ts; if the test did, remove them before it ends)';

/**
 * Removes a home as Keyspan does, and lists what is left in Keyspan's folders. Tests keep their
 * own files at the top of a home, so test/home/home-contents.test.ts checks Keyspan's files there.
 */
export function removeAndListUnrecognized(home: Home): string[] {
  removeHome(home);
  const { secrets, store, hsms, backups, objects, logs, audit } = home;
  return [secrets, home.public, store, hsms, backups, objects, logs, audit].flatMap((folder) => {
    const names = tryOr(() => readdirSync(folder), []);
    return names.map((name) => relative(home.root, join(folder, name)));
  });
}
