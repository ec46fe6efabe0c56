// Fails a commit at every system call by which it changes the store's files, once or for a while.
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { constants } from 'node:os';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { buildFailingDisk } from '../../support/faults/failing-disk.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const LASTING = 1_000;

interface Trial {
  readonly failure?: { readonly message: string; readonly cause: string };
  readonly isReadable: boolean;
  /** what the store shows once the disk works again, or why it has stopped */
  readonly served: object | string;
  /** the keys after the next opening */
  readonly stored: string;
}

function runTrials(call: string, code: 'EIO' | 'ENOSPC', length: number): Trial[] {
  const program = packageFile('test/store/sqlite/failing-commits.mjs');
  const store = pathToFileURL(packageFile('dist/store/sqlite/sqlite.js')).href;
  const fault = [call, constants.errno[code], length].map(String);
  const env = { ...process.env, ...buildFailingDisk().env };
  const words = [program, store, temporaryDirectory(), ...fault];
  return JSON.parse(execFileSync(process.execPath, words, { env, encoding: 'utf8' }));
}

function expectWholeOrAbsent({ failure, served, stored }: Trial): void {
  const listed = failure ? 'a' : 'abc';
  expect(served).toEqual({ listed, isOverwritten: false, watched: `${listed}z` });
  expect(stored).toBe(`${listed}z`);
}

const listCauses = (trials: Trial[]): string[] => [
  ...new Set(trials.flatMap(({ failure }) => failure?.cause ?? [])),
];

test.each([
  ['write', 'EIO'],
  ['flush', 'EIO'],
  ['truncate', 'EIO'],
] as const)('one %s that fails with %s costs at most its commit', MANY_STEPS, (call, code) => {
  const trials = runTrials(call, code, 1);
  trials.forEach(expectWholeOrAbsent);
  expect(trials.filter(({ isReadable }) => !isReadable)).toEqual([]);
  expect(listCauses(trials)).toEqual(['disk-error']);
});

test.each([
  ['write', 'ENOSPC', 'disk-full'],
  ['truncate', 'EIO', 'disk-error'],
] as const)('once no %s fails with %s, the store serves again', MANY_STEPS, (call, code, cause) => {
  const trials = runTrials(call, code, LASTING);
  trials.forEach(expectWholeOrAbsent);
  expect(listCauses(trials)).toEqual([cause]);
});

test('while flushes fail, only a commit in doubt stops the store', MANY_STEPS, () => {
  const trials = runTrials('flush', 'ENOSPC', LASTING);
  const earlier = trials.slice(0, -1);
  earlier.forEach(expectWholeOrAbsent);
  expect(earlier[0]).toMatchObject({ failure: { cause: 'disk-error' }, isReadable: true });
  const reason = expect.stringMatching(/^The store stopped: .*flush/);
  expect(trials.at(-1)).toMatchObject({
    failure: { message: reason },
    served: reason,
    stored: 'abc',
  });
});
