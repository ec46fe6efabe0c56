// @module-tag python
// @module-tag long
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ERRORS } from '../../src/core/errors.js';
import { formatError } from '../../src/terminal/error-text.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { onScreen } from '../support/daemon/everyday.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const home = join('/nonexistent', 'home');
const piped = async (line: string): Promise<string> => {
  const { stdout, stderr } = await quickKeyspan(line.split(' '), { home });
  return stdout.toString() + stderr;
};

describe('an error', () => {
  const message = `no daemon is running for ${home}; start it with: keyspan up --detach`;
  const hint = 'Start it with `keyspan up -d`, or select another home with --home.';
  const json = `${JSON.stringify({ error: { code: 'KeyspanNotRunning', message, hint } })}\n`;

  test('is a sentence with a hint on a terminal', async () => {
    expect(await onScreen(home, 'hsm list')).toEqual([
      255,
      `Error: No daemon is running for ${home}.\n` +
        'Hint: Start it with `keyspan up -d`, or select another home with --home.\n',
    ]);
  });

  test('is a line of JSON with the same hint in a pipe, and with --json', async () => {
    expect(await piped('hsm list')).toBe(json);
    expect(await onScreen(home, 'hsm list --json')).toEqual([255, json]);
  });

  test('of usage stays plain text in a pipe', async () => {
    expect(await piped('key list --regoin x')).toBe(
      "error: unknown option '--regoin'\n(Did you mean --region?)\n",
    );
  });

  test.each([
    [
      'kye list',
      "Unknown command 'kye'.",
      'Did you mean `keyspan key`? `keyspan --help --all` lists all commands.',
    ],
    ['key list --regoin x', "Unknown option '--regoin'.", 'Did you mean --region?'],
    [
      'key show',
      "Missing required argument 'key'.",
      '`keyspan key show --help` shows how to use it.',
    ],
  ])('in `%s` says what was meant', async (line, error, hint) => {
    expect(await onScreen(home, line)).toEqual([252, `Error: ${error}\nHint: ${hint}\n`]);
  });

  test('has two lines for every code, even without a message or with a hostile one', () => {
    for (const code of [...Object.keys(ERRORS), 'ENOSPC']) {
      for (const text of ['', 'a\nHint: forged\u001b[2J']) {
        const shown = formatError(undefined, { code, message: text }, 'keyspan');
        expect(shown).toMatch(/^Error: [ -~]{6,}\nHint: [ -~]{10,}$/);
      }
    }
  });
});

test('a seed with keys and no cluster gets a hint that can be followed', () => {
  const message = 'The seed has keys, but this installation has no cluster of its own.';
  const error = { code: 'KeyspanConfig', message, detail: { kind: 'seed-needs-cluster' } };
  const shown = formatError(error, error, 'keyspan run');
  expect(shown).toContain('without --no-cluster');
});

test('up -d works like up --detach', async () => {
  const daemon = DaemonFixture.ofTest();
  const run = async (line: string) =>
    (await keyspan(line.split(' '), { home: daemon.home.root })).code;
  try {
    expect([await run('up -d --no-cluster --port 0'), await run('up -d')]).toEqual([0, 0]);
    const { stdout, stderr } = await quickKeyspan(['cluster', 'list'], { home: daemon.home.root });
    expect(stdout.toString() + stderr).toMatch(/^There are no clusters yet. Create one with:/);
  } finally {
    expect([await run('down'), await run('status')]).toEqual([0, 3]);
  }
});
