import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import { isHomeInPlace } from '../core/files/home-guard.js';
import { flag, int, object, oneOf, text, type Infer } from '../protocol/schema.js';

const schema = object({
  v: oneOf(1),
  bind: text({ max: 64 }),
  port: int({ min: 1, max: 65_535 }),
  secret: text({ min: 43, max: 43 }),
  /** whether a page is open, and will expect the next daemon at the same address */
  isWatched: flag,
});

/** What an open page needs to find the console again after a restart. */
export type SavedConsole = Omit<Infer<typeof schema>, 'v'>;

/** This is a file and not a record in the store, because it belongs to one daemon's machine. */
const locate = (home: Home): string => join(home.secrets, 'console.json');

/** A damaged file counts as missing, which only means that pages have to sign in again. */
export function readSavedConsole(home: Home): SavedConsole | undefined {
  const path = locate(home);
  if (!existsSync(path)) return undefined;
  return tryOr(() => schema(JSON.parse(readFileSync(path, 'utf8'))), undefined);
}

export function saveConsole(home: Home, saved: SavedConsole): void {
  if (!isHomeInPlace()) return;
  writeFileSync(locate(home), JSON.stringify({ v: 1, ...saved }), { mode: 0o600 });
}

export function forgetConsole(home: Home): void {
  if (isHomeInPlace()) rmSync(locate(home), { force: true });
}
