import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { openLog, type Logger } from '../../../src/core/system/log.js';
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

test('a line is written at once, without the secrets that it was given', () => {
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
