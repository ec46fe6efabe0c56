// @module-tag long
// @module-tag gnutls
// @module-tag jdk
// @module-tag jq
// @module-tag nginx
// @module-tag openssl-pkcs11
// @module-tag osslsigncode
// @module-tag p11-kit
// @module-tag ssh
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { freePort } from '../../support/free-port.js';
import { blocks } from '../../support/manual/manual-examples.js';
import { NGINX, nginxSettings } from '../../support/programs/nginx.js';
import { RecipeFolder, blocksByHeading, loadRecipes } from '../../support/manual/recipes.js';

/** Tests the recipes and tools in docs/guides/pkcs11.md that need Keyspan's own module. */
const PAGE = 'docs/guides/pkcs11.md';
const block = loadRecipes(PAGE);
const ENGINE = "Use OpenSSL's engine";

let daemon: DaemonFixture;
let folder: RecipeFolder;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2 });
  folder = new RecipeFolder(daemon.home.root);
  folder.run(`${block('Generate a key and sign')}\n${block(ENGINE)}`);
});
afterAll(async () => {
  folder[Symbol.dispose]();
  await daemon[Symbol.asyncDispose]();
});

test('OpenSSL signs through the provider', () => {
  const output = folder.run(`${block("Use OpenSSL's provider")}
    openssl req -new -x509 -key "$KEY" -subj /CN=localhost -days 30 -out provider.pem
    openssl verify -CAfile provider.pem provider.pem`);
  expect(output).toContain('Verified OK');
  expect(output).toContain('provider.pem: OK');
});

test('two nginx workers keep serving under load while each HSM is killed in turn', async () => {
  const port = await freePort();
  folder.write('nginx.conf', nginxSettings(blocks(PAGE, 'nginx')[0], port));
  folder.run(`export OPENSSL_CONF=$PWD/engine.cnf
    sed -i "s/=PIN/=$KEYSPAN_P11_PIN/" nginx.conf
    ${NGINX} -e nginx.log -p "$PWD" -c nginx.conf > /dev/null 2>&1`);
  const site = `https://localhost:${port}`;
  const each = "--no-sessionid --header 'Connection: close' --max-time 20 --cacert site.pem";
  // each request starts a new handshake, which needs a signature
  const ask = `for ((asked = 20; ; asked += 20)); do
    curl -sS ${each} "${site}/[1-20]" || echo failed
    [ ! -e enough ] || break
  done
  echo "asked $asked times"`;
  const clients = [folder.start(ask), folder.start(ask)];
  try {
    for (const client of clients) await client.says('signed in the cluster');
    for (const { id } of await daemon.allActive()) {
      await callOperator(daemon.home, 'HsmKill', { id });
      const output = clients.map(({ stdout }) => stdout.length);
      const isServed = (): boolean =>
        clients.every(({ stdout }, at) => stdout.length > (output[at] ?? 0));
      await eventually(async () => isServed() || undefined, 'responses while an HSM is down');
      await callOperator(daemon.home, 'HsmStart', { id });
      await daemon.hsm(id);
    }
    folder.write('enough', '');
    for (const { stdout, stderr } of await Promise.all(clients.map(({ ended }) => ended))) {
      const [, asked] = /^asked (\d+) times$/m.exec(stdout) ?? [];
      expect([stdout.match(/signed in the cluster/g)?.length, stderr]).toEqual([Number(asked), '']);
    }
  } finally {
    const pid = Number(readFileSync(join(folder.path, 'nginx.pid'), 'utf8'));
    process.kill(pid, 'SIGTERM');
  }
});

/** Builds the smallest file that Windows would recognize as a program: headers and no sections. */
function windowsProgram(): Buffer {
  const file = Buffer.alloc(1024);
  const [header, optionalBytes] = [0x80, 240];
  file.write('MZ', 0);
  file.writeUInt32LE(header, 0x3c);
  file.write('PE\0\0', header);
  file.writeUInt16LE(0x8664, header + 4);
  file.writeUInt16LE(optionalBytes, header + 20);
  file.writeUInt16LE(0x22, header + 22);
  const optional = header + 24;
  file.writeUInt16LE(0x20b, optional);
  file.writeUInt32LE(0x1000, optional + 32);
  file.writeUInt32LE(0x200, optional + 36);
  file.writeUInt32LE(0x1000, optional + 56);
  file.writeUInt32LE(0x200, optional + 60);
  file.writeUInt32LE(16, optional + 108);
  return file;
}

test('osslsigncode signs a Windows program', () => {
  writeFileSync(join(folder.path, 'app.exe'), windowsProgram());
  const output = folder.run(`
    osslsigncode sign -pkcs11module "$KEYSPAN_PKCS11_MODULE" -certs site.pem -h sha256 \\
      -key "pkcs11:object=signer;type=private;pin-value=$KEYSPAN_P11_PIN" \\
      -in app.exe -out signed.exe
    osslsigncode verify -CAfile site.pem -in signed.exe`);
  expect(output).toMatch(/Signature verification: ok/);
});

test('jarsigner signs with a key that keytool generated', () => {
  const output = folder.run(`${block('Use Java')}
    jar --create --file orders.jar order.txt
    jarsigner -providerClass sun.security.pkcs11.SunPKCS11 -providerArg java.cfg \\
      -keystore NONE -storetype PKCS11 -storepass "$KEYSPAN_P11_PIN" orders.jar orders
    jarsigner -verify orders.jar`);
  expect(output).toContain('jar verified.');
});

test('ssh-keygen issues user certificates', () => {
  folder.write('askpass', '#!/bin/sh\nprintf "%s\\n" "$KEYSPAN_P11_PIN"\n');
  const ask = 'export SSH_ASKPASS=$PWD/askpass SSH_ASKPASS_REQUIRE=force';
  const output = folder.run(`${ask}
    ssh-keygen -D "$KEYSPAN_PKCS11_MODULE" | grep ' signer$' > authority.pub
    ssh-keygen -q -t ed25519 -N '' -f alice
    ssh-keygen -s authority.pub -D "$KEYSPAN_PKCS11_MODULE" -I alice -n alice -V +1d alice.pub
    ssh-keygen -L -f alice-cert.pub`);
  expect(output).toMatch(/Type: ssh-ed25519-cert-v01@openssh.com user certificate/);
  expect(output).toMatch(/Signing CA: RSA .+ \(using rsa-sha2-\d+\)/);
});

const WEBCRYPTO = `
import { Crypto } from 'node-webcrypto-p11';

const { KEYSPAN_PKCS11_MODULE: library, KEYSPAN_P11_PIN: pin } = process.env;
const crypto = new Crypto({ library, pin, slot: 0, readWrite: true });
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const usages = ['sign', 'verify'];
const { privateKey, publicKey } = await crypto.subtle.generateKey(algorithm, false, usages);
const order = Buffer.from('an order of ten\\n');
const signature = await crypto.subtle.sign(algorithm, privateKey, order);
console.log(await crypto.subtle.verify(algorithm, publicKey, signature, order));
crypto.close();`;

test('node-webcrypto-p11 signs, although it does not request locking', () => {
  folder.write('webcrypto.mjs', WEBCRYPTO);
  expect(folder.run('node webcrypto.mjs')).toBe('true\n');
});

const [GCM_MECHANISM = ''] = blocksByHeading(PAGE, 'c').get('Encrypt with AES-GCM') ?? [];
const ENCRYPT = `
#include <dlfcn.h>
#include <p11-kit/pkcs11.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK(call) if ((rv = (call)) != CKR_OK) return printf("%s: 0x%lx\\n", #call, rv), 1

int main(void) {
  CK_RV rv;
  CK_FUNCTION_LIST *p11;
  void *module = dlopen(getenv("KEYSPAN_PKCS11_MODULE"), RTLD_NOW);
  CHECK(((CK_C_GetFunctionList)dlsym(module, "C_GetFunctionList"))(&p11));
  CHECK(p11->C_Initialize(NULL));
  CK_SLOT_ID slot;
  CK_ULONG slots = 1;
  CHECK(p11->C_GetSlotList(CK_TRUE, &slot, &slots));
  CK_SESSION_HANDLE session;
  CHECK(p11->C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &session));
  char *pin = getenv("KEYSPAN_P11_PIN");
  CHECK(p11->C_Login(session, CKU_USER, (CK_UTF8CHAR *)pin, strlen(pin)));

  CK_ULONG length = 32;
  CK_ATTRIBUTE template[] = {{CKA_VALUE_LEN, &length, sizeof length}};
  CK_MECHANISM generate = {CKM_AES_KEY_GEN, NULL, 0};
  CK_OBJECT_HANDLE key;
  CHECK(p11->C_GenerateKey(session, &generate, template, 1, &key));

  ${GCM_MECHANISM}
  CK_BYTE order[] = "an order of ten", sealed[64], opened[64];
  CK_ULONG sealed_length = sizeof sealed, opened_length = sizeof opened;
  CHECK(p11->C_EncryptInit(session, &mechanism, key));
  CHECK(p11->C_Encrypt(session, order, sizeof order, sealed, &sealed_length));
  CHECK(p11->C_DecryptInit(session, &mechanism, key));
  CHECK(p11->C_Decrypt(session, sealed, sealed_length, opened, &opened_length));
  printf("%s, under the vector %02x%02x…\\n", opened, iv[0], iv[1]);
  return p11->C_Finalize(NULL) != CKR_OK;
}`;

test('a C program receives the initialization vector that an HSM generated', () => {
  folder.write('order.c', ENCRYPT);
  const output = folder.run('cc -Wall -I/usr/include/p11-kit-1 order.c -o order -ldl && ./order');
  expect(output).toMatch(/^an order of ten, under the vector [0-9a-f]{4}…$/m);
  expect(output).not.toContain('vector 0000');
});

test("p11-kit loads the module without any environment variable, and finds the user's installation", () => {
  const bare = 'unset KEYSPAN_HOME KEYSPAN_PKCS11_SOCKET P11_KIT_SERVER_ADDRESS';
  const own = `ln -s "$KEYSPAN_HOME" ~/.keyspan\n${bare}`;
  const listed = 'cat ~/.config/pkcs11/modules/keyspan.module';
  const register = block('Register the module with p11-kit');
  const output = folder.runAtHome(`${own}\n${register}\n${listed}`);
  expect(output).toMatch(/^module: .+libkeyspan_pkcs11\.so$/m);
  expect(output).toMatch(/Label: cluster-\w+/);
});
