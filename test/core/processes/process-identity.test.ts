// @module-tag disk
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  findRunning,
  hasEnded,
  isRunning,
  ownIdentity,
  readIdentity,
  type ProcessIdentity,
} from '../../../src/core/processes/process-identity.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('distinguishes a process from an earlier one with the same pid', () => {
  const own = ownIdentity();
  expect(isRunning(own)).toBe(true);
  expect(isRunning({ ...own, startedAt: '1' })).toBe(false);
  expect(isRunning({ pid: 2 ** 30, startedAt: own.startedAt })).toBe(false);
});

test('reads the identity in a file, if there is one', () => {
  const path = join(temporaryDirectory(), 'process');
  expect(readIdentity(path)).toBeUndefined();
  for (const text of ['', 'null', '[]', '{"pid":1}', '{"pid":"1","startedAt":"2"}']) {
    writeFileSync(path, text);
    expect(readIdentity(path)).toBeUndefined();
  }
  const own = ownIdentity();
  writeFileSync(path, JSON.stringify({ v: 1, ...own, more: true }));
  expect(findRunning(path)).toEqual(own);
  writeFileSync(path, JSON.stringify({ ...own, startedAt: '1' }));
  expect(findRunning(path)).toBeUndefined();
});

describe('with ps, as on macOS', () => {
  const { platform } = process;
  beforeEach(() => void Object.defineProperty(process, 'platform', { value: 'darwin' }));
  afterEach(() => {
    Object.defineProperty(process, 'platform', { value: platform });
    vi.unstubAllEnvs();
  });

  /** Writes this process's identity in one time zone, and moves to another. */
  function record(zone: string, change = (own: ProcessIdentity): object => own): string {
    const path = join(temporaryDirectory(), 'process');
    vi.stubEnv('TZ', zone);
    writeFileSync(path, JSON.stringify(change(ownIdentity())));
    vi.stubEnv('TZ', 'EST5');
    return path;
  }

  test.each(['UTC0', 'JST-9', 'NPT-5:45'])('recognizes a process recorded in %s', (zone) => {
    expect(findRunning(record(zone))).toBeDefined();
  });

  test('leaves a process alone whose record has only a local time', () => {
    const identity = readIdentity(record('JST-9', ({ pid }) => ({ pid, startedAt: '9:00:00' })));
    expect([isRunning(identity), hasEnded(identity)]).toEqual([false, false]);
  });

  test('tells a process from an earlier one with the same pid', () => {
    expect(hasEnded({ ...ownIdentity(), startedUtc: 'Thu Jan 1 00:00:00 1970' })).toBe(true);
  });

  test('does not take a process for ended because ps fails', () => {
    const own = ownIdentity();
    const folder = temporaryDirectory();
    writeFileSync(join(folder, 'ps'), '#!/bin/sh\nexit 1', { mode: 0o755 });
    vi.stubEnv('PATH', folder);
    expect([isRunning(own), hasEnded(own)]).toEqual([false, false]);
    expect(hasEnded({ ...own, pid: 2 ** 30 })).toBe(true);
  });
});
