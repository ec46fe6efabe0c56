// @module-tag linux
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import {
  drainFilters,
  endProcesses,
  waitForProcesses,
} from '../../../src/core/processes/marked-processes.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const { leftover_stop_ms } = LIMITS;
afterEach(() => void Object.assign(LIMITS, { leftover_stop_ms }));

/** Runs a script whose output passes through a filter that is still busy when the script ends. */
async function leaveBehind(server: string) {
  const [mark, cwd] = [randomUUID(), temporaryDirectory()];
  const script = `exec > >(sleep 0.3; cat > log)
    (${server}; touch ready; while :; do sleep 0.05; done) &
    until [ -e ready ]; do sleep 0.01; done; echo finished`;
  const env = { ...process.env, MARK: mark };
  await once(spawn('bash', ['-c', script], { cwd, env, stdio: 'ignore' }), 'exit');
  return { mark, readLog: () => readFileSync(join(cwd, 'log'), 'utf8') };
}

test('a server is asked to end, and the filter passes on its last words', async () => {
  const { mark, readLog } = await leaveBehind('trap "echo stopped; exit" TERM');
  expect(await waitForProcesses(mark, 0)).toContain('bash');
  await endProcesses(mark);
  expect([readLog(), await waitForProcesses(mark, 0)]).toEqual(['finished\nstopped\n', []]);
});

test('between the runs of a drill, only the filter gets time', async () => {
  const { mark, readLog } = await leaveBehind('trap "echo stopped; exit" TERM');
  await drainFilters(mark);
  expect([readLog(), await waitForProcesses(mark, 0)]).toEqual(['finished\n', []]);
});

test('a process is still awaited while its environment is empty, as during an exec', async () => {
  const [mark, cwd] = [randomUUID(), temporaryDirectory()];
  const script = `read -r; exec env -i /bin/sh -c '/bin/sleep 0.2; echo finished > log'`;
  const child = spawn('bash', ['-c', script], { cwd, env: { ...process.env, mark } });
  await expect.poll(() => waitForProcesses(mark, 0)).toEqual(['bash']);
  const waiting = waitForProcesses(mark, 60_000);
  child.stdin.end();
  expect(await waiting).toEqual([]);
  expect(readFileSync(join(cwd, 'log'), 'utf8')).toBe('finished\n');
});

test('a server that ignores the request is killed', async () => {
  Object.assign(LIMITS, { leftover_stop_ms: 50 });
  const { mark } = await leaveBehind('trap "" TERM');
  await endProcesses(mark);
  expect(await waitForProcesses(mark, 0)).toEqual([]);
});

test('a slow filter may finish while it goes on reading', async () => {
  Object.assign(LIMITS, { leftover_stop_ms: 500 });
  const [mark, cwd] = [randomUUID(), temporaryDirectory()];
  const script = `exec > >(while read line; do sleep 0.02; echo $line; done > log)
    until [ -e log ]; do sleep 0.01; done; seq 75`;
  await once(
    spawn('bash', ['-c', script], { cwd, env: { ...process.env, mark }, stdio: 'ignore' }),
    'exit',
  );
  await endProcesses(mark);
  expect(readFileSync(join(cwd, 'log'), 'utf8')).toMatch(/\n75\n$/);
});
