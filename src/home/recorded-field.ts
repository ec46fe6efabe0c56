import { readFileSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';

/**
 * Reads one field of a process's record, such as `daemon.json`. Older releases lack some fields.
 * @returns undefined if the file cannot be read, or has no such field
 */
export const readRecordedField = (file: string, field: string): unknown =>
  tryOr(() => JSON.parse(readFileSync(file, 'utf8'))[field], undefined);
