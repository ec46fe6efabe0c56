import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { DAEMON_FLAGS, HSM_FLAGS, PROLOGUE } from '../../../src/core/processes/node-flags.js';

/** the version tag of compiled code */
const STATE = "require('node:v8').cachedDataVersionTag()";

function printed(flags: readonly string[], program: string): object {
  const args = [...flags, '--print', program];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  return { status, stdout, stderr };
}

test.each([
  ['the daemon', DAEMON_FLAGS],
  ['an HSM', HSM_FLAGS],
])('Node.js accepts the flags of %s, and the prologue leaves no trace', (_, flags) => {
  const plain = { ...printed([], STATE), status: 0, stderr: '' };
  expect(printed(flags, `${PROLOGUE}; ${STATE}`)).toEqual(plain);
});
