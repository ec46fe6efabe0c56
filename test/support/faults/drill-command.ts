import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { RunDirectory } from '../daemon/run-directory.js';
import { prepareToken } from '../pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const readReport = (path: string) => JSON.parse(readFileSync(path, 'utf8')) as DrillReport;

/** Runs `keyspan drill` on a shell script, which has a SoftHSM2 token with the PIN 1234. */
export async function drill(options: string, script: string, ...more: string[]) {
  const folder = temporaryDirectory();
  using directory = new RunDirectory('drill');
  const file = join(folder, 'report.json');
  const words = `--hsms 1 --report ${file} --keep-logs ${folder} ${options}`.split(' ');
  const outcome = await directory.run(
    [...words, ...more, '--', 'sh', '-c', script],
    prepareToken(folder),
  );
  return { ...outcome, file, report: readReport(file) };
}
