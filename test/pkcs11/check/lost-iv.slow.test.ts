// An all-zero AES-GCM IV asks the HSM for an IV, and Java's SunPKCS11 never reads the answer.
// @module-tag jdk
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { readVariables } from '../../../src/installation/client-variables.js';
import { applicationModule } from '../../../src/native-files/own-module.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { inShell } from '../../support/daemon/shell.js';
import { installClient } from '../../support/pkcs11/client-layout.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { QUICK_START } from '../../support/programs/java-scene.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const EXPORTS = [
  '--add-modules=jdk.crypto.cryptoki',
  '--add-exports=jdk.crypto.cryptoki/sun.security.pkcs11.wrapper=ALL-UNNAMED',
];
const REFUSED = 'refused: CKR_MECHANISM_PARAM_INVALID';
/** OpenSC's module, which passes each call on to the module that PKCS11SPY names */
const [SPY = 'pkcs11-spy.so'] = globSync('/usr/lib*/{,*/}pkcs11-spy.so');
const LOST = ['gcm-lost-iv'];

const cwd = mkdtempSync(join(tmpdir(), 'lost-iv-'));
afterAll(() => rmSync(cwd, { recursive: true }));
beforeAll(() => {
  execFileSync('javac', [...EXPORTS, '-d', cwd, packageFile('test/pkcs11/check/lost-iv/Gcm.java')]);
});

/** Runs Gcm.java under a check. Returns what it printed, and the rules about IVs that it broke. */
async function check({ home }: DaemonFixture, way: string, given: NodeJS.ProcessEnv) {
  const env = { ...(await readVariables(home)).variables, ...given };
  await startCheck(home);
  const { stdout, stderr } = await inShell(
    `PIN=\${PIN:-$KEYSPAN_P11_PIN} MODULE=\${MODULE:-$KEYSPAN_PKCS11_MODULE} \
       exec -a "\${NAME:-java}" java ${QUICK_START} ${EXPORTS.join(' ')} -cp ".:$JAR" Gcm ${way}`,
    { env, cwd },
  );
  const { findings } = await readCheck(home);
  const rules = findings.filter(({ kind }) => kind === 'iv').map(({ rule }) => rule);
  return [stdout.trim() || stderr, rules];
}

function useDaemon(options: Parameters<typeof DaemonFixture.start>[0]): () => DaemonFixture {
  let daemon: DaemonFixture;
  beforeAll(async () => void (daemon = await DaemonFixture.start({ hsms: 1, ...options })));
  afterAll(() => daemon[Symbol.asyncDispose]());
  return () => daemon;
}

describe('the default profile', () => {
  const daemon = useDaemon({ softhsm: true });

  test.for([
    ['zeros', REFUSED, LOST],
    ['wrap', REFUSED, LOST],
    ['own-iv', 'decrypted', ['gcm-iv']],
    ['foreign', 'decrypted', []],
  ] as const)('%s', async ([way, ...expected]) => {
    expect(await check(daemon(), way, {})).toEqual(expected);
  });

  test('a module between Java and ours does not hide SunPKCS11', async () => {
    const env = { MODULE: SPY, PKCS11SPY: (await applicationModule()).path };
    expect(await check(daemon(), 'zeros', env)).toEqual([REFUSED, LOST]);
  });

  // the server of Debian 12's p11-kit cannot carry AES-GCM, so another program takes its name
  test("p11-kit's server is refused", async () => {
    expect(await check(daemon(), 'foreign', { NAME: 'p11-kit-remote' })).toEqual([REFUSED, LOST]);
  });

  test("AWS's library loses the IV, and the JCE provider of the advice does not", async () => {
    const { layout, env, pin, configure } = await installClient(daemon());
    await configure('pkcs11', '--disable-key-availability-check');
    const MODULE = join(layout.prefix, 'lib/libcloudhsm_pkcs11.so');
    expect(await check(daemon(), 'zeros', { MODULE, PIN: pin })).toEqual(['lost', LOST]);
    const { stdout } = await inShell('keyspan cloudhsm-client jar', { env });
    const jce = { ...env, JAR: stdout.trim() };
    expect(await check(daemon(), 'jce', jce)).toEqual(['decrypted', []]);
  });

  test.for([
    ['zeros', LOST],
    ['foreign', ['gcm-zero-iv']],
  ] as const)('a watched SoftHSM2 uses the zeros: %s', async ([way, rules]) => {
    const env = { ...prepareToken(temporaryDirectory()), MODULE: findModuleLibrary(), PIN: '1234' };
    expect(await check(daemon(), way, env)).toEqual(['decrypted', rules]);
  });
});

describe('the cloudhsm profile', () => {
  const daemon = useDaemon({ pkcs11Profile: 'cloudhsm' });

  test.for([
    ['zeros', 'lost', LOST],
    ['wrap', 'lost', LOST],
    ['foreign', 'decrypted', []],
  ] as const)('%s', async ([way, ...expected]) => {
    expect(await check(daemon(), way, {})).toEqual(expected);
  });

  test('a watched library that generates the IV', async () => {
    const { layout, pin, configure } = await installClient(daemon());
    await configure('pkcs11', '--disable-key-availability-check');
    const PKCS11SPY = join(layout.prefix, 'lib/libcloudhsm_pkcs11.so');
    const env = { MODULE: SPY, PKCS11SPY, PIN: pin };
    await using watching = await DaemonFixture.start({ hsms: 1, module: SPY });
    expect(await check(watching, 'zeros', env)).toEqual(['lost', LOST]);
    expect(await check(watching, 'foreign', env)).toEqual(['decrypted', []]);
  });
});

describe('the softhsm profile', () => {
  const daemon = useDaemon({ pkcs11Profile: 'softhsm' });

  test('uses the zeros', async () => {
    const { variables } = await readVariables(daemon().home);
    await inShell('keyspan token create first --pin 1234 --so-pin 5678', { env: variables });
    expect(await check(daemon(), 'zeros', { PIN: '1234' })).toEqual(['decrypted', LOST]);
  });
});
