// @module-tag disk
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { LogFollower } from '../../../src/core/logs/log-follower.js';
import { archivePaths } from '../../../src/core/logs/log-paths.js';
import { openLog, type Logger } from '../../../src/core/logs/log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const FILLER = `${'x'.repeat(1_023)}\n`;

/** `fill` writes past the logger, as a process writes to its standard error. */
function openFile(): { path: string; log: Logger; fill: (files?: number) => void } {
  const path = join(temporaryDirectory(), 'daemon.log');
  const fd = openSync(path, 'a');
  onTestFinished(() => closeSync(fd));
  const fill = (files = 1): void =>
    void writeSync(fd, FILLER.repeat((files * LIMITS.log_file_max_bytes) / FILLER.length));
  return { path, log: openLog({ name: 'daemon', level: 'info', fd, path }), fill };
}

const follow = (path: string): LogFollower => new LogFollower([path, ...archivePaths(path)]);

async function messages(lines: AsyncIterable<string>): Promise<string[]> {
  const found: string[] = [];
  for await (const line of lines) found.push(...(line.match(/(?<="msg":")\w+/) ?? []));
  return found;
}

test('a full log is rotated, the oldest file is deleted, and a reader gets the rest', async () => {
  const { path, log, fill } = openFile();
  for (const message of ['one', 'two', 'three', 'four']) {
    log.info(message);
    fill();
  }
  log.info('five');
  const names = ['daemon.log', 'daemon.log.1', 'daemon.log.2', 'daemon.log.3'];
  expect(readdirSync(dirname(path)).sort()).toEqual(names);
  expect(statSync(`${path}.1`).mode & 0o777).toBe(0o600);
  expect(JSON.parse(readFileSync(path, 'utf8'))).toMatchObject({ msg: 'five' });
  expect(await messages(follow(path).read())).toEqual(['two', 'three', 'four', 'five']);
});

test('a reader that follows gets each line once, however many rotations it missed', async () => {
  const { path, log, fill } = openFile();
  const reader = follow(path);
  let count = 0;
  for (const rotations of [0, 1, 0, 2, 3]) {
    const written = Array.from({ length: rotations + 1 }, () => `line${(count += 1)}`);
    for (const [at, message] of written.entries()) {
      if (at > 0) fill();
      log.info(message);
    }
    expect(await messages(reader.read())).toEqual(written);
  }
  expect(await messages(reader.read())).toEqual([]);
});

test('a rotation in the middle of a read loses no line', async () => {
  const { path, log, fill } = openFile();
  log.info('one');
  fill(0.5);
  log.info('two');
  fill(0.5);
  const lines = follow(path).read();
  await lines.next();
  log.info('three');
  expect(await messages(lines)).toEqual(['two', 'three']);
});

test('only the last whole lines of a huge log of an earlier release are kept', () => {
  const { path, log, fill } = openFile();
  fill(3);
  log.info('new');
  const kept = readFileSync(`${path}.1`, 'utf8');
  expect(kept.length).toBeLessThanOrEqual(LIMITS.log_file_max_bytes);
  expect(kept.startsWith(FILLER)).toBe(true);
});

test('a rotation that fails loses no line', async () => {
  const { path, log, fill } = openFile();
  mkdirSync(`${path}.new`);
  log.info('one');
  fill();
  log.info('two');
  expect(await messages(follow(path).read())).toEqual(['one', 'two']);
});
