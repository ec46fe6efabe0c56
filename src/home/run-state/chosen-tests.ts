// The file in which a drill tells the kits which tests to run (kits/DESIGN.md).
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { readVariable } from '../../core/processes/environment.js';

const VARIABLE = 'KEYSPAN_DRILL_TESTS';

/** @returns the variable by which the kits find the file */
export function announceTests(folder: string, tests: readonly string[]): Record<string, string> {
  const path = join(folder, 'tests.json');
  writeFileSync(path, JSON.stringify({ tests }));
  return { [VARIABLE]: path };
}

/** @returns undefined if all tests are to run, as they do if this process cannot read the file */
export function readChosenTests(): readonly string[] | undefined {
  const path = readVariable(VARIABLE);
  if (path === undefined) return undefined;
  return tryOr(
    () => (JSON.parse(readFileSync(path, 'utf8')) as { tests: string[] }).tests,
    undefined,
  );
}
