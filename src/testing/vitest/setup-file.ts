// Runs in a worker before each file of tests. Its hooks come before all of the project's.
import { afterAll, beforeAll, beforeEach, inject, TestRunner, type RunnerTestFile } from 'vitest';
import type { FailedStart, Handover } from './handover.js';
import { beginFile, beginTest, endFile, HANDOVER, NO_TIMEOUT, prepareWorker } from './worker.js';

prepareWorker((inject as (name: string) => Handover | FailedStart)(HANDOVER));

// vitest reads the first parameter as a list of fixtures
// oxlint-disable-next-line no-empty-pattern
beforeAll(({}, file) => beginFile(file as RunnerTestFile, TestRunner), NO_TIMEOUT);

beforeEach(async ({ task, onTestFinished }) => {
  await beginTest({ task, onTestFinished });
}, NO_TIMEOUT);

afterAll(() => endFile(), NO_TIMEOUT);
