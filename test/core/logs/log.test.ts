// @module-tag disk
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { openLog, type Logger } from '../../../src/core/logs/log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

afterEach(() => vi.unstubAllEnvs());

function logInFile(): { log: Logger; lines: () => unknown[] } {
  const path = join(temporaryDirectory(), 'log');
  const fd = openSync(path, 'a');
  onTestFinished(() => closeSync(fd));
  const lines = (): unknown[] =>
    readFileSync(path, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line): unknown => JSON.parse(line));
  return { log: openLog({ name: 'daemon', fd }), lines };
}

test('a line is written immediately, with its secrets redacted', () => {
  const { log, lines } = logInFile();
  log.error({ password: 'a', login: { pin: 'b', user: 'c' } }, 'refused');
  const hidden = '[Redacted]';
  expect(lines()).toMatchObject([
    { name: 'daemon', msg: 'refused', password: hidden, login: { pin: hidden, user: 'c' } },
  ]);
});

test.each([
  ['debug', 'debug'],
  ['', 'info'],
  ['loud', 'info'],
])('KEYSPAN_LOG_LEVEL=%s gives the level %s', (given, level) => {
  vi.stubEnv('KEYSPAN_LOG_LEVEL', given);
  expect(logInFile().log.level).toBe(level);
});

/** Logs lines to its standard output, then reports their number on standard error. */
const PROGRAM = `
  const { openLog } = await import(process.argv[1]);
  const log = openLog({ name: 'test', fd: 1 });
  for (let line = 0; line < 1000; line += 1) log.info({ line, text: 'x'.repeat(4096) }, 'a line');
  await new Promise((resolve) => setTimeout(resolve, 10));
  process.stderr.write('alive');
`;

test('a process survives a full disk', { tags: 'linux' }, () => {
  const full = openSync('/dev/full', 'w');
  const args = ['--input-type=module', '--eval', PROGRAM, packageFile('dist/core/logs/log.js')];
  const shell = ['-c', 'exec 3>&1 1>&4; "$0" "$@" 2>&3', process.execPath, ...args];
  const stdio = ['ignore', 'pipe', 'inherit', 'ignore', full] as const;
  expect(execFileSync('/bin/sh', shell, { stdio: [...stdio], encoding: 'utf8' })).toBe('alive');
  closeSync(full);
});

test('a process survives a closed pipe', () => {
  const args = ['--input-type=module', '--eval', PROGRAM, packageFile('dist/core/logs/log.js')];
  const shell = ['-c', 'exec 3>&1; { "$0" "$@" 2>&3; } | exec true', process.execPath, ...args];
  expect(execFileSync('/bin/sh', shell, { encoding: 'utf8' })).toBe('alive');
});
