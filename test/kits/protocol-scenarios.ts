// What a kit must do if its `keyspan` command is newer than the kit, or hangs.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { PuppetRun } from './puppet.js';
import type { Runner, SCENARIOS } from './scenarios.js';

const NEW_FIELDS = String.raw`"none":null,"list":[true,false,-1.5e-7,{},[],"\"}\\\/\n\u00e9"],`;

function runWithCommand(runner: Runner, script: string, env: NodeJS.ProcessEnv): PuppetRun {
  const KEYSPAN_COMMAND = join(temporaryDirectory(), 'command');
  writeFileSync(KEYSPAN_COMMAND, `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  const launch = runner('', 1);
  return new PuppetRun({ ...launch, env: { ...launch.env, ...env, KEYSPAN_COMMAND } }, 1);
}

async function ignoresNewFields(runner: Runner, keyspan: string): Promise<void> {
  const fields = NEW_FIELDS.replaceAll('\\', '\\\\');
  const EDIT = `s#"(result|home|aws|endpoint|pin|seen|test)":#${fields}&#g`;
  const script = `exec '${keyspan}' "$@" --hsms 1 > >(sed -uE "$EDIT")`;
  const run = runWithCommand(runner, script, { EDIT });
  const test = await run.next();
  expect(await test.ask('account')).toMatch(/^http:/);
  expect(await test.ask('token')).toContain(' test_');
  await test.ask('fault action kms:Encrypt ThrottlingException 1 optional');
  expect(await test.ask('fired')).toBe('0');
  test.pass();
  expect(await run.ended).toMatchObject({ code: 0 });
  await expect.poll(() => run.listLeftovers(), { timeout: 60_000 }).toEqual([]);
}

async function givesUp(runner: Runner): Promise<void> {
  const run = runWithCommand(runner, 'exec sleep 600', { KEYSPAN_TIMEOUT_FACTOR: '0.01' });
  expect((await run.ended).output).toContain('Keyspan did not answer within 18 s.');
  await expect.poll(() => run.listLeftovers(), { timeout: 60_000 }).toEqual([]);
}

export const PROTOCOL_SCENARIOS: typeof SCENARIOS = {
  'ignores new fields in replies': ignoresNewFields,
  'kills a command that does not answer': givesUp,
};
