import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import type { WholeReport } from '../../../src/verdicts/check/report.js';
import { RunDirectory } from '../daemon/run-directory.js';
import { withoutNpm } from '../manual/manual-examples.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const REPETITIONS = 52;
export const OWN_MODULE = '"$KEYSPAN_PKCS11_MODULE" "$KEYSPAN_P11_PIN"';

/** The habit's name is also that of its process. */
const runAs = (habit: string, program: string, args: string): string =>
  `(exec -a ${habit} node ${packageFile(program)} ${args} ${habit} ${REPETITIONS})`;

/** @param library the module and the PIN, as words of a shell */
export const callWith = (habit: string, library = OWN_MODULE): string =>
  runAs(habit, 'test/support/pkcs11/p11-habits.cjs', library);

export const requestWith = (habit: string): string =>
  runAs(habit, 'test/support/verdicts/kms-habits.cjs', '');

/** Runs the commands in one check. */
export async function checkHabits(commands: string[], options: string[] = [], env = {}) {
  using directory = new RunDirectory('check');
  const path = join(temporaryDirectory(), 'report.json');
  const hsms = options.includes('--cloudhsm') ? '2' : '1';
  const words = ['--hsms', hsms, '--report', path, ...options, '--', 'bash', '-ec'];
  const outcome = await directory.run([...words, commands.join('\n')], {
    ...withoutNpm(),
    SOFTHSM2_CONF: undefined,
    ...env,
  });
  return { ...outcome, path, report: JSON.parse(readFileSync(path, 'utf8')) as WholeReport };
}

/** Lists the rules that each of the programs has broken. */
export function listRules({ waste }: WholeReport, programs: readonly string[]) {
  const rules = Object.fromEntries(programs.map((name) => [name, [] as string[]]));
  for (const { program = '', rule } of waste)
    rules[program] = [...(rules[program] ?? []), rule].sort();
  return rules;
}
