// Runs in a worker before each file of tests. Its hooks come before all of the project's.
// An older vitest lacks `TestRunner`, so that cannot be imported by its name.
import * as vitest from 'vitest';
import { afterAll, beforeAll, beforeEach, inject, type RunnerTestFile } from 'vitest';
import type { FailedStart, Handover } from './handover.js';
import { beginFile, beginTest, endFile, HANDOVER, NO_TIMEOUT, prepareWorker } from './worker.js';

prepareWorker((inject as (name: string) => Handover | FailedStart)(HANDOVER));

// The file is the first argument before vitest 4.1, and the second since. Vitest reads the declared
// parameters as a list of fixtures, so this function has none.
beforeAll(function () {
  // oxlint-disable-next-line prefer-rest-params
  return beginFile([...arguments].at(-1) as RunnerTestFile, vitest.TestRunner);
}, NO_TIMEOUT);

beforeEach(async ({ task, onTestFinished }) => {
  await beginTest({ task, onTestFinished });
}, NO_TIMEOUT);

afterAll(() => endFile(), NO_TIMEOUT);
