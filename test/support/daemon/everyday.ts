import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { DaemonFixture, type FixtureOptions } from './daemon-fixture.js';
import { quickKeyspan } from './quick-command.js';
import { atTerminal } from './terminal-dialogue.js';

/** A command line: words separated by spaces, or a list if a word contains one. */
type Line = string | readonly string[];
const split = (line: Line): readonly string[] =>
  typeof line === 'string' ? line.split(' ') : line;

/** Runs `keyspan` on a real pseudo-terminal, and returns what the screen shows. */
export async function onScreen(home: string, line: Line): Promise<[code: number, screen: string]> {
  const options = { home, steps: [] };
  const { code, screen } = await atTerminal('dist/cli/keyspan.cjs', split(line), options);
  return [code, screen.replaceAll('\r\n', '\n')];
}

/** One daemon for the tests of a file, and ways to run commands against it. */
export function useCommands(options: FixtureOptions = {}) {
  const daemon = DaemonFixture.prepare();
  const home = daemon.home.root;
  const settings = { hsms: 1, port: 0, ...options };
  beforeAll(() => daemon.up(settings));
  afterAll(() => daemon[Symbol.asyncDispose]());
  const run = async (line: Line, env: Record<string, string> = {}) => {
    const { stdout, ...rest } = await quickKeyspan(split(line), { home, env });
    return { ...rest, stdout: stdout.toString() };
  };
  /** The output of a command that must succeed. */
  const text = async (line: Line, env?: Record<string, string>): Promise<string> => {
    const { code, stdout, stderr } = await run(line, env);
    expect(code, stderr).toBe(0);
    return stdout.trimEnd();
  };
  return {
    daemon,
    home,
    settings,
    /** The path of a file that is removed with the home. */
    path: (name: string): string => join(home, name),
    run,
    text,
    json: async (line: Line) => JSON.parse(await text([...split(line), '--json'])),
    /** The error of a command that must fail, as `CODE: MESSAGE`. */
    failure: async (line: Line): Promise<string> => {
      const { error } = JSON.parse((await run([...split(line), '--json'])).stderr);
      return `${error.code}: ${error.message}`;
    },
  };
}
