// @module-tag disk
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { newHome } from '../../src/core/home-paths.js';
import { findHome } from '../../src/home/find-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

afterEach(() => vi.unstubAllEnvs());

describe('the home', () => {
  test("is the option, else KEYSPAN_HOME, else in the user's home directory", () => {
    vi.stubEnv('HOME', '/users/alice');
    vi.stubEnv('KEYSPAN_HOME', '/k');
    expect(findHome('/option').root).toBe('/option');
    expect(findHome().root).toBe('/k');
    expect(findHome('here').root).toBe(resolve('here'));
  });

  test('is never the current folder by default', () => {
    vi.stubEnv('KEYSPAN_HOME', '');
    vi.stubEnv('HOME', '/users/alice');
    expect(findHome().root).toBe('/users/alice/.keyspan');
    vi.stubEnv('HOME', '');
    expect(() => findHome()).toThrow('no home directory');
    expect(() => findHome('')).toThrow('--home');
  });
});

describe('its sockets', () => {
  test("are where the running daemon recorded them, regardless of this shell's variables", () => {
    const root = temporaryDirectory();
    const others = '/run/user/4711';
    const { runtime, daemonRecord } = newHome(root);
    expect(findHome(root).runtime).toBe(runtime);
    writeFileSync(daemonRecord, JSON.stringify({ v: 1, runtime: `${others}/keyspan` }));
    expect(findHome(root).operatorSocket).toBe(`${others}/keyspan/admin.sock`);
    // a daemon that is starting chooses its own runtime directory
    expect(newHome(root).runtime).toBe(runtime);
    writeFileSync(daemonRecord, 'torn');
    expect(findHome(root).runtime).toBe(runtime);
  });

  test('are never in a directory that is missing or belongs to another user', () => {
    vi.stubEnv('TMPDIR', '/tmp');
    const root = temporaryDirectory();
    for (const given of ['', '/nowhere/1000', '/proc/1']) {
      vi.stubEnv('XDG_RUNTIME_DIR', given);
      expect(newHome(root).runtime).toMatch(/^\/tmp\/keyspan-\d+-[0-9a-f]{12}$/);
    }
    const own = mkdtempSync('/tmp/keyspan-run-');
    onTestFinished(() => rmSync(own, { recursive: true }));
    vi.stubEnv('XDG_RUNTIME_DIR', own);
    expect(newHome(root).runtime.startsWith(`${own}/`)).toBe(true);
  });
});
