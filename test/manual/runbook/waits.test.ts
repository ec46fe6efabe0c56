// The waits of the manual's scripts, with stand-ins for an AWS and a client that never finish.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Runs commands with a script's functions, but without its steps. */
function runFunctions(script: string, commands: string): Promise<string> {
  const text = readFileSync(packageFile(script), 'utf8');
  const functions = text.match(/^\w+\(\) \{(?: .*|\n[^]*?\n\})$/gm).join('\n');
  // an error quotes the arguments, which must not have the expected message in them
  const words = ['bash', '-euo', 'pipefail', '-c', `eval "$FUNCTIONS"; ${commands}`];
  const env = { FUNCTIONS: functions, ID: 'cluster-1', WAIT_TIMEOUT: '1', SESSION_TIMEOUT: '2' };
  return outputIn(temporaryDirectory(), words, env);
}

const STUCK_CLIENT = `jq() { echo 0; }; cloudhsm-cli() { echo '}'; exec sleep 600; }`;
const PATIENT_LOGIN = 'SESSION_TIMEOUT=600; begin a b; SESSION_TIMEOUT=1';

test.each([
  ['docs/ceremony.sh', 'aws() { false; }; WAIT_TIMEOUT=600; await State ACTIVE', 'keeps failing'],
  ['docs/ceremony.sh', 'aws() { echo DEGRADED; }; await State ACTIVE', 'but got DEGRADED'],
  ['docs/operators.sh', 'cloudhsm-cli() { false; }; await_active 2', 'Expected 2, but got nothing'],
  ['docs/operators.sh', 'cloudhsm-cli() { exec sleep 600; }; begin a b', 'did not answer'],
  ['docs/operators.sh', `${STUCK_CLIENT}; ${PATIENT_LOGIN}; end`, 'did not quit'],
])('%s gives up on: %s', async (script, commands, message) => {
  await expect(runFunctions(script, commands)).rejects.toThrow(message);
});

test('the ceremony goes on after a request that fails once', async () => {
  const aws = 'aws() { if [ -e asked ]; then echo ACTIVE; else : > asked; false; fi; }';
  const commands = `${aws}; WAIT_TIMEOUT=600; await State ACTIVE; echo done`;
  expect(await runFunctions('docs/ceremony.sh', commands)).toContain('done');
});
