// @module-tag faketime
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Installation } from '../../support/daemon/installation.js';

let installation: Installation;

beforeAll(async () => {
  const settings = { accessKeyId: 'AKIDTEAM', secretAccessKey: 'only-for-tests' };
  installation = await Installation.upWith(settings, '--hsms', '1', '--port', '0');
});
afterAll(() => installation[Symbol.asyncDispose]());

/** What each command prints, on a machine whose clock is this many days ahead. */
async function ask(commands: readonly string[], days = 0): Promise<string[]> {
  const run = (command: string) =>
    installation.shell(`faketime -f +${days}d node dist/cli/keyspan.cjs ${command} || true`, {
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    });
  return (await Promise.all(commands.map(run))).map(({ stdout }) => stdout);
}
const COMMANDS = ['status', 'status --json', 'doctor'];

test.each([
  ['755', '644', true],
  ['750', '640', true],
  ['755', '600', false],
  ['700', '644', false],
])('a secret in a home of mode %s and a file of mode %s', async (folder, file, isReadable) => {
  chmodSync(installation.home, folder);
  chmodSync(join(installation.home, 'keyspan.yaml'), file);
  for (const output of await ask(COMMANDS)) {
    expect(output.includes('other users can read')).toBe(isReadable);
    expect(output).not.toContain('only-for-tests');
  }
});

test.each([
  [365, 330, false],
  [365, 340, true],
  [9, 5, false],
  [9, 7, true],
])('a certificate for %i days, after %i days', async (validity, days, isWarned) => {
  const folder = installation.path('client');
  const words = ['--principal', 'arn:aws:iam::123456789012:root', '--out', folder, '--json'];
  const issued = await installation.keyspan('cert', 'issue', ...words, '--days', `${validity}`);
  const { serial } = JSON.parse(issued.stdout.toString());
  for (const output of await ask(COMMANDS, days)) expect(output.includes(serial)).toBe(isWarned);

  const doctor = `faketime -f +${days}d node dist/cli/keyspan.cjs doctor || true`;
  const { stdout } = await installation.shell(doctor, { KEYSPAN_CLIENT_DIR: folder });
  expect(stdout.includes('the client certificate expires')).toBe(isWarned);

  await installation.keyspan('cert', 'revoke', serial);
  expect((await ask(['status'], days))[0]).not.toContain(serial);
});
