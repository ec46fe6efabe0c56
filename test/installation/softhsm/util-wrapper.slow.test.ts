// @module-tag long
// @module-tag archive
// @module-tag archive-sample
// @module-tag gnutls
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';

const KEYSPAN = [testedNode(), testedFile('dist/cli/keyspan.cjs')];
const RUN = [...KEYSPAN, 'run', '--hsms', '1', '--pkcs11-profile', 'softhsm', '--'];

/** Like a CI script, it has a configuration of its own. `try` prints each command's outcome. */
const PREAMBLE = `
MODULE=\${KEYSPAN_PKCS11_MODULE:-$SOFTHSM}
export SOFTHSM2_CONF=$PWD/softhsm2.conf
mkdir tokens
echo "directories.tokendir = $PWD/tokens" > softhsm2.conf
try() { "$@" > out 2> err; echo "$* => $?"; cat out; sed 's/^/stderr: /' err; }
util() { try softhsm2-util "$@"; }
p11() { pkcs11-tool --module "$MODULE" "$@"; }
serial() { softhsm2-util --show-slots | grep Serial | grep -oE '[0-9a-f]{16}'; }
`;

/** Removes what is random, and the strings with which the module identifies itself. */
const normalize = (output: string): string =>
  output
    .replaceAll(/^ *(Description|Manufacturer ID|Model|\w+ version|UTC time):.*\n/gm, '')
    .replaceAll(/token \([^)]+\)/g, 'token (NAME)')
    .replaceAll(/\b[0-9a-f]{16}\b/g, 'SERIAL')
    .replaceAll(/\b(?:\d{6,10}|0x[0-9a-f]{5,8})\b/g, 'SLOT');

/** Runs a script with SoftHSM2 and with Keyspan, and expects the same output. */
async function expectSameOutput(script: string): Promise<string> {
  const [bare, wrapped] = [temporaryDirectory(), temporaryDirectory()];
  const command = ['bash', '-c', PREAMBLE + script];
  const env = { SOFTHSM: findModuleLibrary(), KEYSPAN_PKCS11_MODULE: '' };
  const expected = normalize(await outputIn(bare, command, env));
  expect(normalize(await outputIn(wrapped, [...RUN, ...command], env))).toBe(expected);
  expect(readdirSync(join(wrapped, 'tokens'))).toEqual([]);
  return expected;
}

test('tokens are initialized, listed and filled as with SoftHSM2', async () => {
  const output = await expectSameOutput(`
    util --show-slots
    util --init-token --slot 0 --label 'a token' --so-pin 5678 --pin 1234
    util --show-slots
    util --init-token --slot 0 --label second --so-pin 5678 --pin 1234
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ec.pem
    openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:1024 -out rsa.pem 2> /dev/null
    openssl rand 32 > aes.bin
    util --import ec.pem --token 'a token' --pin 1234 --label ec --id 01
    util --import ec.pem --token 'a token' --pin 1234 --label ec --id 01
    util --import rsa.pem --token 'a token' --pin 0000 --label rsa --id 02
    util --import rsa.pem --serial "$(serial)" --pin 1234 --label rsa --id 02
    util --import aes.bin --aes --token 'a token' --pin 1234 --label aes --id 03
    p11 --login --pin 1234 --list-objects 2> /dev/null | grep label: | sort
    util --init-token --token 'a token' --label renamed --so-pin 0000 --pin 4321
    util --init-token --token 'a token' --label renamed --so-pin 5678 --pin 4321
    try p11 --login --pin 4321 --list-objects
    util --init-token --free --label second --so-pin 5678 --pin 1234
    util --version
  `);
  expect(output).toContain('The token has been initialized and is reassigned to slot SLOT');
  expect(output.match(/^softhsm2-util --import .* => 0$/gm)).toHaveLength(3);
}, 120_000);

test('tokens are deleted as with SoftHSM2', async () => {
  const output = await expectSameOutput(`
    new() { softhsm2-util --init-token --free --label "$1" --so-pin 5678 --pin 1234 > /dev/null; }
    new one; util --delete-token --serial "$(serial)"
    new one; util --delete-token --serial "$(serial)" --token other
    util --serial="$(serial)" --tok=one ignored --del
    new twin; new twin; new single
    util --delete-token --token twin
    util --delete-token --token single --force --slot 0
    util --delete-token --token single
    util --delete-token
    util --delete-token --serial too-long-for-a-serial
    util --delete-token --token a-label-of-more-than-thirty-two-bytes
    for wrong in --show-slots --delete-token --unknown --s --token -h; do
      softhsm2-util --delete-token --token twin $wrong > /dev/null 2>&1; echo "$wrong => $?"
    done
    serial | wc -l
  `);
  expect(output.match(/has been deleted/g)).toHaveLength(3);
}, 120_000);

test('pkcs11-tool and p11tool initialize tokens as with SoftHSM2', async () => {
  const output = await expectSameOutput(`
    try p11 --init-token --label opensc --so-pin 5678
    try p11 --token-label opensc --login --login-type so --so-pin 5678 --init-pin --pin 1234
    try p11 --token-label opensc --login --pin 1234 --change-pin --new-pin 4321
    try p11 --token-label opensc --login --pin 1234 --list-objects
    try p11 --token-label opensc --login --pin 4321 --list-objects
    gnutls() { GNUTLS_SO_PIN=5678 GNUTLS_PIN=1234 p11tool --provider "$MODULE" --batch "$@"; }
    try gnutls --initialize --label gnutls 'pkcs11:token='
    try gnutls --initialize-pin 'pkcs11:token=gnutls'
    try p11 --token-label gnutls --login --pin 1234 --list-objects
  `);
  expect(output).toContain('PIN successfully changed');
  expect(output).toContain('gnutls --login --pin 1234 --list-objects => 0');
}, 120_000);

test('it is found as the command itself, in a nested run, and without any variables', async () => {
  const init = '--init-token --free --so-pin 5678 --pin 1234 --label';
  const script = `
    env -i PATH="$PATH" SOFTHSM2_CONF=/missing softhsm2-util ${init} outer
    "$@" softhsm2-util ${init} inner
    softhsm2-util --show-slots`;
  const folder = temporaryDirectory();
  const output = await outputIn(folder, [...RUN, 'sh', '-ec', script, 'sh', ...RUN]);
  expect(output.match(/^Slot 0 has a free/gm)).toHaveLength(2);
  expect(output.match(/Label: +\w+/g)).toEqual([expect.stringContaining('outer')]);
}, 120_000);

test('a script that names another module reaches that module', async () => {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'tokens'));
  const env = { SOFTHSM2_CONF: join(folder, 'softhsm2.conf'), SOFTHSM: findModuleLibrary() };
  writeFileSync(env.SOFTHSM2_CONF, `directories.tokendir = ${join(folder, 'tokens')}\n`);
  const script = `
    init() { softhsm2-util --init-token --free --so-pin 5678 --pin 1234 --label same "$@"; }
    init --module "$SOFTHSM"
    init --module="$KEYSPAN_PKCS11_MODULE"
    softhsm2-util --module "$KEYSPAN_PKCS11_MODULE" --delete-token --token same`;
  const output = await outputIn(folder, [...RUN, 'sh', '-ec', script], env);
  expect(output).toContain('has been deleted');
  expect(readdirSync(join(folder, 'tokens'))).toHaveLength(1);
}, 120_000);

test.each([
  ['a logout empties the runtime directory', 'mv "$XDG_RUNTIME_DIR"/* gone', 0],
  ['a logout removes the runtime directory', 'mv "$XDG_RUNTIME_DIR" gone', 0],
  ['the daemon stops', '"$@" down', 1],
])("the machine's own tokens stay out of reach after %s", async (_event, cause, exitCode) => {
  const folder = temporaryDirectory();
  const script = `
    mkdir gone
    command -v softhsm2-util > wrapper
    ${cause}
    "$@" status
    util --init-token --free --label test --so-pin 5678 --pin 1234`;
  const command = [...RUN, 'bash', '-c', PREAMBLE + script, 'bash', ...KEYSPAN];
  const output = await outputIn(folder, command, { XDG_RUNTIME_DIR: temporaryDirectory() });
  expect(readdirSync(join(folder, 'tokens'))).toEqual([]);
  expect(output).toContain(`--pin 1234 => ${exitCode}\n`);
  expect(existsSync(readFileSync(join(folder, 'wrapper'), 'utf8').trim())).toBe(false);
});

test('the wrapper is found even if the temporary directory has a colon in its name', async () => {
  const folder = temporaryDirectory();
  const env = { TMPDIR: join(folder, 'a:b') };
  mkdirSync(env.TMPDIR);
  const command = [...RUN, 'sh', '-c', 'command -v softhsm2-util'];
  expect(await outputIn(folder, command, env)).toContain('/keyspan-run-');
});
