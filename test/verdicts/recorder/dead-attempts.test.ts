import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { RunningTests } from '../../../src/verdicts/recorder/running-tests.js';

test('an attempt whose worker has died has failed, and one that has ended has not', async () => {
  const tests = new RunningTests();
  const failed: string[] = [];
  tests.attempts.listen(({ test: name }) => failed.push(name));
  const { TestBegin, TestEnd } = tests.handlers();
  const worker = spawn('sleep', ['600']);
  const begin = (name: string, pid = worker.pid) =>
    TestBegin({ name, pid, owner: pid, isGroup: false });
  await TestEnd(await begin('ends'));
  await begin('dies');
  worker.kill('SIGKILL');
  await once(worker, 'exit');
  await begin('dies', process.pid);
  expect(failed).toEqual(['dies']);
});
