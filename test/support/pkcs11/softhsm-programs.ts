import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { callOperator } from '../../../src/installation/operator-client.js';
import { findHome } from '../../../src/home/find-home.js';

/** Has SoftHSM2 itself create the token `prepared`, and returns the variable that leads to it. */
export function prepareToken(folder: string): { SOFTHSM2_CONF: string } {
  const variables = { SOFTHSM2_CONF: join(folder, 'softhsm2.conf') };
  mkdirSync(join(folder, 'tokens'));
  writeFileSync(variables.SOFTHSM2_CONF, `directories.tokendir = ${join(folder, 'tokens')}\n`);
  const words = '--init-token --free --label prepared --pin 1234 --so-pin 5678'.split(' ');
  execFileSync('softhsm2-util', words, { env: { ...process.env, ...variables } });
  return variables;
}

/** Runs a command, which must succeed, and names the programs whose calls reached the daemon. */
export async function listCallers(
  root: string,
  [program = '', ...words]: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<string[]> {
  const home = findHome(root);
  let { next } = await callOperator(home, 'Pkcs11Trace');
  let hasEnded = false;
  const running = promisify(execFile)(program, words, { env });
  const ended = running.catch(() => undefined).then(() => (hasEnded = true));
  const names = new Set<string>();
  // the daemon keeps calls only while someone reads them
  for (let isLast = false; !isLast;) {
    await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 200))]);
    isLast = hasEnded;
    const page = await callOperator(home, 'Pkcs11Trace', { from: next });
    for (const call of page.calls) names.add(call.program ?? '');
    ({ next } = page);
  }
  await running;
  return [...names];
}
