import { join } from 'node:path';
import { readFileSync, writeFileSync } from 'node:fs';
import { LIMITS } from '../../core/limits.js';
import { leaveToOwner } from '../../home/home-owner.js';
import { homeDirectory } from '../../core/home-paths.js';

/** Lines that match are not saved, since they may contain a password. */
const SECRET = /--(?:change-)?password\b|\bpin\b/i;

/**
 * Reads the history of earlier sessions, newest first. Returns an empty list if it cannot be read.
 */
export function readHistory(path: string): string[] {
  try {
    const lines = readFileSync(path, 'utf8').split('\n');
    return lines.filter((line) => line !== '').slice(0, LIMITS.cli_history_max_lines);
  } catch {
    return [];
  }
}

/**
 * Saves the history, leaving out lines that contain a password.
 * @param lines newest first
 */
export function writeHistory(path: string, lines: readonly string[]): void {
  const kept = lines.filter((line) => line.trim() !== '' && !SECRET.test(line));
  const text = kept.slice(0, LIMITS.cli_history_max_lines).map((line) => `${line}\n`);
  try {
    writeFileSync(path, text.join(''), { mode: 0o600 });
    leaveToOwner(path);
  } catch {
    // the history is only a convenience, so failures are ignored
  }
}

/** Where the history is kept on a machine that may have no Keyspan home. */
export function findUserHistory(): string | undefined {
  const home = homeDirectory();
  return home && join(home, '.cloudhsm-cli-history');
}
