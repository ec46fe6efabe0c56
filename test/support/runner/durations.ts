import { readFileSync } from 'node:fs';

/** The durations of slow test files, in seconds. `scripts/test --durations` regenerates them. */
const durations = JSON.parse(
  readFileSync(new URL('durations.json', import.meta.url), 'utf8'),
) as Readonly<Record<string, number>>;

/** The test files that have a recorded duration. */
export const LONG_TESTS = Object.keys(durations);

/** @param path relative to the project's root */
export const getDuration = (path: string): number => durations[path] ?? 1;
