// The users of OpenSSL's pkcs11 provider cannot change its calls, so the advice names its settings.
// @module-tag openssl-pkcs11
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { readVariables } from '../../../src/installation/client-variables.js';
import { applicationModule } from '../../../src/native-files/own-module.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { inShell } from '../../support/daemon/shell.js';
import { installClient, type InstalledClient } from '../../support/pkcs11/client-layout.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const CONFIGURATION = `openssl_conf = init
[init]
providers = providers
[providers]
default = default_section
pkcs11 = pkcs11_section
[default_section]
activate = 1
[pkcs11_section]
activate = 1
pkcs11-module-path = $ENV::MODULE
`;
const GENERATE = `pkcs11-tool --module "$MODULE" --login --pin "$PIN" \\
  --keypairgen --key-type EC:prime256v1 --usage-sign --label "$LABEL"`;
const SIGN = `OPENSSL_CONF=openssl.cnf openssl dgst -sha256 -hex \\
  -sign "pkcs11:object=$LABEL;type=private;pin-value=$PIN" openssl.cnf`;

let daemon: DaemonFixture;
let client: InstalledClient;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, softhsm: true });
  client = await installClient(daemon);
});
afterAll(() => daemon[Symbol.asyncDispose]());

const LIBRARIES = {
  softhsm: async () => ({ MODULE: findModuleLibrary(), PIN: '1234' }),
  module: async () => ({ MODULE: (await applicationModule()).path, PIN: client.pin }),
};

test.for(['softhsm', 'module'] as const)('the advice leads to a clean check: %s', async (name) => {
  const cwd = temporaryDirectory();
  const { variables } = await readVariables(daemon.home);
  const env = { ...variables, ...prepareToken(cwd), ...(await LIBRARIES[name]()), LABEL: name };
  const check = async () => {
    await startCheck(daemon.home);
    const { stdout, stderr } = await inShell(SIGN, { env, cwd });
    expect(stdout, stderr).toContain('(openssl.cnf)= 30');
    const { findings, notes } = await readCheck(daemon.home);
    return [...findings, ...notes].filter(
      ({ kind, outcome }) => kind !== 'token' && outcome !== 'tolerated',
    );
  };
  await inShell(GENERATE, { env, cwd });
  writeFileSync(join(cwd, 'openssl.cnf'), CONFIGURATION);

  const before = await check();
  expect(before.map(({ subject }) => subject)).toEqual([
    'C_CopyObject',
    'a callback or its argument in C_OpenSession',
  ]);
  for (const { advice } of before) {
    const [setting] = /pkcs11-module-\S+ = \S+/.exec(advice) ?? [];
    appendFileSync(join(cwd, 'openssl.cnf'), `${setting}\n`);
  }
  expect(await check()).toEqual([]);
});
