// Records how long each test file took. Usage: durations.mjs REPORT, where REPORT is vitest's JSON
// report.
import { readFileSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const LONG_SECONDS = 3;
const root = fileURLToPath(new URL('..', import.meta.url));
const { testResults } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const long = testResults
  .map(({ name, startTime, endTime }) => [
    relative(root, name),
    Math.round((endTime - startTime) / 1_000),
  ])
  .filter(([, seconds]) => seconds >= LONG_SECONDS)
  .sort(([, a], [, b]) => b - a);
const path = `${root}/test/support/runner/durations.json`;
writeFileSync(path, `${JSON.stringify(Object.fromEntries(long), null, 2)}\n`);
