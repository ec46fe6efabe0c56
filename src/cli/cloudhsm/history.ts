import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Home } from '../../core/system/home.js';
import { LIMITS } from '../../core/limits.js';

/** Lines that match are not saved, since they may contain a password. */
const SECRET = /--(?:change-)?password\b|\bpin\b/i;

const getHistoryPath = (home: Home): string => join(home.root, 'cloudhsm-cli-history');

/**
 * Reads the history of earlier sessions, newest first. Returns an empty list if it cannot be read.
 */
export function readHistory(home: Home): string[] {
  try {
    const lines = readFileSync(getHistoryPath(home), 'utf8').split('\n');
    return lines.filter((line) => line !== '').slice(0, LIMITS.cli_history_max_lines);
  } catch {
    return [];
  }
}

/**
 * Saves the history, leaving out lines that contain a password.
 * @param lines newest first
 */
export function writeHistory(home: Home, lines: readonly string[]): void {
  const kept = lines.filter((line) => line.trim() !== '' && !SECRET.test(line));
  const text = kept.slice(0, LIMITS.cli_history_max_lines).map((line) => `${line}\n`);
  try {
    writeFileSync(getHistoryPath(home), text.join(''), { mode: 0o600 });
  } catch {
    // the history is only a convenience, so failures are ignored
  }
}
