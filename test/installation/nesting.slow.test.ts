import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { findModuleLibrary } from '../../src/core/system/module-profile.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { prepareToken } from '../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const KEYSPAN = `"${process.execPath}" "${packageFile('dist/cli/keyspan.cjs')}"`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;

async function surround(command: 'check' | 'drill', script: string, ...options: string[]) {
  using directory = new RunDirectory(command);
  const words = ['--hsms', '1', ...options, '--', 'sh', '-c', script];
  return await directory.run(words, prepareToken(temporaryDirectory()));
}

test('a check sees the calls of an inner run, which adds its seed', async () => {
  const script = `echo 'keys: [{ aliases: [inner] }]' |
    ${KEYSPAN} run --softhsm --hsms 1 --seed /dev/stdin -- ${TOOL} -k --key-type rsa:1024 &&
    ${KEYSPAN} call ListAliases '{}'`;
  const { code, stdout, stderr } = await surround('check', script);
  expect(stdout, stderr).toContain('alias/inner');
  expect([code, stderr]).toEqual([1, expect.stringContaining('1024')]);
});

test('a drill hits the calls of an inner run', async () => {
  const script = `${KEYSPAN} run --softhsm -- ${TOOL} --generate-random 1 -o /dev/null`;
  const { stdout } = await surround('drill', script, '--only', 'session-lost');
  expect(stdout).toContain('C_GenerateRandom got CKR_SESSION_HANDLE_INVALID');
});

test('an inner command refuses what the surrounding installation cannot do', async () => {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'keyspan.config.yaml'), 'grantDelayMs: 5');
  const script = `${KEYSPAN} check -- true; echo $?
    cd ${folder}; ${KEYSPAN} run --hsms 2 --home other --keep-aws -- true; echo $?`;
  const { stdout, stderr } = await surround('check', script);
  expect(stdout).toBe('252\n252\n');
  expect(stderr).toContain('cannot run inside');
  expect(stderr).toContain('cannot apply --hsms, --home, --keep-aws, grantDelayMs.');
});

test('up refuses to start an installation that would take calls away from a check', async () => {
  const home = `--home ${temporaryDirectory()}`;
  const script = `${KEYSPAN} up -d >&2; echo $?
    ${KEYSPAN} up -d --port 0 --hsms 1 ${home} >&2; echo $?; ${KEYSPAN} down ${home} >&2`;
  const { stdout, stderr } = await surround('check', script);
  expect(stdout).toBe('0\n252\n');
  expect(stderr).toContain('would miss the calls');
});

test('only the surrounding command explains a failure', async () => {
  const { stderr } = await surround('check', `${KEYSPAN} run -- false`);
  expect(stderr.match(/The command failed/g)).toHaveLength(1);
});
