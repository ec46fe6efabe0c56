// @module-tag gnutls
// @module-tag jdk
// @module-tag nss
// @module-tag openssl-pkcs11
// @module-tag ssh
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  formatConfiguration,
  isJavaPath,
  type Tool,
} from '../../../src/cli/pkcs11/configuration.js';
import { applicationModule } from '../../../src/native-files/own-module.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { inShell } from '../../support/daemon/shell.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let fixture: P11Fixture;
let env: NodeJS.ProcessEnv;
let ownModule: string;
const P11 = 'pkcs11-tool --module "$MODULE" --login --pin "$PIN"';

beforeAll(async () => {
  [fixture, { path: ownModule }] = await Promise.all([
    P11Fixture.start({ hsms: 1 }),
    applicationModule(),
  ]);
  const { pin, daemon } = fixture;
  env = { KEYSPAN_HOME: daemon.home.root, MODULE: ownModule, PIN: pin, LC_ALL: 'C.UTF-8' };
  await inShell(`${P11} --keypairgen --key-type EC:prime256v1 --label signer --id 01`, { env });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const KEY = '"pkcs11:object=signer;type=private;pin-value=$PIN"';
const LISTS_TOKEN = /cluster-[a-z2-7]{11}/;

describe.each(['Mes clés', `l'été "$HOME" #1 \\n`])('a module in the folder %s', (name) => {
  test.each<[Tool, string, RegExp]>([
    ['gnutls', 'eval "$(grep -e --provider config)"', LISTS_TOKEN],
    ['openssh', 'eval "$(grep ^ssh-keygen config)"', /^ecdsa-sha2-nistp256 /],
    [
      'openssh',
      `grep -v ^ssh-keygen config > ssh
       ssh-keygen -D "$(ssh -G -F ssh localhost | sed -n 's/^pkcs11provider //p')"`,
      /^ecdsa-sha2-nistp256 /,
    ],
    [
      'nss',
      `mkdir DIR; modutil -force -create -dbdir sql:DIR; eval "$(grep ^modutil config)"
       modutil -list -dbdir sql:DIR`,
      LISTS_TOKEN,
    ],
    [
      'nss',
      `mkdir DIR; modutil -force -create -dbdir sql:DIR; { echo; tail -2 config; } >> DIR/pkcs11.txt
       modutil -list -dbdir sql:DIR`,
      LISTS_TOKEN,
    ],
    [
      'openssl-engine',
      `OPENSSL_CONF=config openssl pkey -engine pkcs11 -inform engine -in ${KEY} -pubout`,
      /BEGIN PUBLIC KEY/,
    ],
    ['openssl-provider', `OPENSSL_CONF=config openssl pkey -in ${KEY} -pubout`, /BEGIN PUBLIC KEY/],
    [
      'java',
      `keytool -providerClass sun.security.pkcs11.SunPKCS11 -providerArg config \\
       -keystore NONE -storetype PKCS11 -storepass "$PIN" -list`,
      /SunPKCS11-Keyspan/,
    ],
  ])('is loaded by %s (%#)', async (tool, script, expected) => {
    const cwd = temporaryDirectory();
    mkdirSync(join(cwd, name));
    const module = join(cwd, name, 'module.so');
    copyFileSync(ownModule, module);
    writeFileSync(
      join(cwd, 'config'),
      formatConfiguration(tool, { module, socket: '', entry: '' }),
    );
    const { stdout, stderr } = await inShell(script, { env, cwd });
    expect(stdout, stderr).toMatch(expected);
  });
});

test("OpenSSL's engine reads a new home's whole PIN from a pin-source file", async () => {
  const script = `printf %s "$PIN" > pin
    PKCS11_MODULE_PATH=$MODULE openssl dgst -engine pkcs11 -keyform engine -hex \\
      -sign "pkcs11:object=signer;type=private?pin-source=file:$PWD/pin" pin < /dev/null`;
  const { stdout, stderr } = await inShell(script, { env, cwd: temporaryDirectory() });
  expect(stdout, stderr).toMatch(/\(pin\)= 30/);
});

test("paths that Java's configuration cannot express are recognized", () => {
  expect(['/é', '/鍵', '/${a}'].map(isJavaPath)).toEqual([true, false, false]);
});

test('labels keep their control characters in cloudhsm-cli, until they are changed', async () => {
  const script = `export CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=$PIN; label=$'one\\ttwo\\e'
    ${P11} --keygen --key-type AES:32 --label "$label" > /dev/null
    for more in '' --verbose; do
      keyspan cloudhsm-cli key list $more --filter "attr.label=$label" | grep -o '"label": "[^"]*"'
    done
    keyspan cloudhsm-cli key set-attribute --filter "attr.label=$label" --name label --value new >&2
    ${P11} --list-objects --type secrkey | grep -o 'label:.*' | tr -s ' '`;
  const { stdout, stderr } = await inShell(script, { env });
  const shown = String.raw`"label": "one\ttwo\u001b"`;
  expect(stdout, stderr).toBe(`${shown}\n${shown}\nlabel: new\n`);
});
