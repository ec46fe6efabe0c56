import { readdirSync, readlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOr } from './fallback.js';
import { ownUserId } from './home-paths.js';

/**
 * The folder in which a user's homes reserve addresses, each with a link to a folder of its own.
 * Addresses are machine-wide, so this folder ignores TMPDIR.
 */
export const reservationFolder = (): string => `/tmp/keyspan-${ownUserId()}-addresses`;

/** The roots of this user's homes that have reserved addresses. Some may be gone. */
export function listKnownHomes(folder = reservationFolder()): string[] {
  const links = tryOr(() => readdirSync(folder), []);
  const roots = links.flatMap((name) => tryOr(() => dirname(readlinkSync(join(folder, name))), []));
  return [...new Set(roots)];
}
