// @module-tag linux
// What `check` and `report` do with the notes about waste.
// @module-tag long
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { CheckReport } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import { keyspan } from '../../support/daemon/command.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { callWith, checkHabits, requestWith } from '../../support/verdicts/habit-check.js';

const STRICT = '--fail-on-waste';
const SESSIONS = callWith('keeps-sessions');

async function runReport(words: string[]) {
  const { code, stdout } = await keyspan(['report', ...words]);
  return { code, stdout: stdout.toString() };
}

test('waste fails only with --fail-on-waste, and a baseline accepts it', async () => {
  const junit = join(temporaryDirectory(), 'junit.xml');
  const plain = await checkHabits([SESSIONS], ['--junit', junit]);
  expect(plain.code).toBe(0);
  expect(plain.report).toMatchObject({ findings: [], notes: [], coversWaste: true });
  expect(plain.stderr).toMatch(/Wasteful \[open-sessions]: .*\n +Seen: keeps-sessions\[\d+]: /);
  expect(plain.stderr).toContain('52 signatures left 53 sessions open. CloudHSM allows 1,024.');
  expect(plain.stderr).toContain('If these repetitions come from separate tests');
  expect(plain.stderr).toContain('A test kit names them');
  expect(readFileSync(junit, 'utf8')).toMatch(/failures="0"[^]*open-sessions \(not failing\)/);

  const summary = join(temporaryDirectory(), 'summary.md');
  const strict = await checkHabits(
    [SESSIONS, callWith('searches')],
    [STRICT, '--baseline', plain.path, '--junit', junit],
    { GITHUB_STEP_SUMMARY: summary },
  );
  expect(strict.code).toBe(1);
  expect(strict.stderr).toContain('found 1 wasteful habit that the baseline does not accept');
  expect(strict.stderr).toContain('baseline:\n  keeps-sessions accumulates sessions\n');
  expect(readFileSync(junit, 'utf8')).toMatch(/failures="1"[^]*name="repeated-search"/);
  expect(readFileSync(summary, 'utf8')).toMatch(
    /### Check\n\n.*1 wasteful habit[^]*52 equal searches/,
  );

  const waste = [{ rule: 'open-sessions', subject: 'another', pattern: '* sessions' }];
  writeFileSync(plain.path, JSON.stringify({ ...plain.report, waste }));
  const accepted = await checkHabits([SESSIONS], [STRICT, '--baseline', plain.path]);
  expect(accepted.code).toBe(0);
  expect(accepted.report.waste).toMatchObject([{ pattern: '* sessions' }]);
});

test('--program leaves out the habits of other programs', async () => {
  const commands = [SESSIONS, requestWith('decrypts'), callWith('searches')];
  const { report } = await checkHabits(commands, ['--program', 'searches']);
  expect(report.waste).toMatchObject([{ program: 'searches' }]);
});

test('a report says that another process has the same habit', async () => {
  const { report, stderr } = await checkHabits([SESSIONS, SESSIONS]);
  expect(report.waste).toMatchObject([{ otherPids: [expect.any(Number)] }]);
  expect(stderr).toContain('At least 1 other process has this habit too.');
});

test('a report judges waste only if every installation has counted it', async () => {
  const [counted, uncounted] = [temporaryDirectory(), temporaryDirectory()];
  await checkHabits([SESSIONS], ['--record-calls', '--reports', counted]);
  await checkHabits([requestWith('polls')], ['--reports', uncounted]);
  expect(await runReport([counted])).toMatchObject({ code: 0 });
  expect(await runReport([counted, STRICT])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('Wasteful [open-sessions]'),
  });
  expect(await runReport([uncounted])).toMatchObject({ code: 0 });
  expect(await runReport([uncounted, STRICT])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('Start every installation with --record-calls'),
  });
});

test('the guide on checks prints what it shows', { ...MANY_STEPS, tags: 'python' }, async () => {
  const folder = temporaryDirectory();
  await expectWalkthrough(['docs/guides/check.md'], (script) =>
    outputIn(folder, ['bash', '-euo', 'pipefail', '-c', script], withoutNpm()),
  );
  const report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8')) as CheckReport;
  expect(report.findings.map(({ kind }) => kind)).toContain('key-size');
});

test.for([
  ['check', STRICT, '--no-fail', '--', 'true'],
  ['report', STRICT, '--as', 'root'],
])('%s refuses %s with %s', async (words) => {
  expect(await keyspan(words)).toMatchObject({
    code: 252,
    stderr: expect.stringContaining(STRICT),
  });
});
