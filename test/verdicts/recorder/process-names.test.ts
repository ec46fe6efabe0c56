// @module-tag linux
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { basename } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readProcessNames } from '../../../src/verdicts/recorder/process-names.js';

/** Starts a program that echoes its input, and reads its names once it does so. */
async function readNames(path: string, [argv0, ...args]: string[]) {
  const child = spawn(path, args, { argv0 });
  onTestFinished(() => void child.kill());
  child.stdin.write('ready');
  await once(child.stdout, 'data');
  return readProcessNames(child.pid);
}

const readWithTitle = (title: string) =>
  readNames(process.execPath, [
    'node',
    '-e',
    `process.title = ${title}; process.stdin.pipe(process.stdout)`,
  ]);

test.each(['orders', 'orders: worker /srv/a'])(
  'the title "%s" is a further name',
  async (title) => {
    expect(await readWithTitle(JSON.stringify(title))).toEqual({
      programName: basename(process.execPath),
      otherNames: expect.arrayContaining([title, basename(title)]),
    });
  },
);

test('a title that fills the whole command line does not hide the executable', async () => {
  const { otherNames } = await readWithTitle('"x".repeat(500)');
  expect(otherNames).toContain(basename(process.execPath));
});

test.each([[['chosen']], [['/a folder/chosen', '-']]])('%j is no title', async (words) => {
  expect(await readNames('cat', words)).toEqual({ programName: 'chosen' });
});
