// @module-tag long
// @module-tag gnutls
// @module-tag jdk
// @module-tag jq
// @module-tag nginx
// @module-tag nss
// @module-tag openssl-pkcs11
// @module-tag p11-kit
// @module-tag python
// @module-tag ssh
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { freePort } from '../../support/free-port.js';
import { blocks } from '../../support/manual/manual-examples.js';
import { NGINX, nginxSettings } from '../../support/programs/nginx.js';
import { RecipeFolder, blocksByHeading, loadRecipes } from '../../support/manual/recipes.js';
import { sample } from '../../support/sample.js';

/**
 * Runs the recipes in docs/guides/pkcs11.md exactly as written, and the other tools that the page
 * names.
 */
const PAGE = 'docs/guides/pkcs11.md';
const [LOAD_STORE = ''] = blocksByHeading(PAGE, 'java').get('Use Java') ?? [];
const block = loadRecipes(PAGE);
const SIGN = block('Generate a key and sign');
const ENGINE = block("Use OpenSSL's engine");
/** The recipe's lines that set OPENSSL_CONF and KEY. */
const ENGINE_VARIABLES = ENGINE.split('\n').slice(1, 3).join('\n');

/** Signs with a key of the manual's key store. Its arguments are an alias and a count. */
const SIGN_JAVA = `
import java.security.*;

public class Sign {
  public static void main(String[] args) throws Exception {
    ${LOAD_STORE}
    PrivateKey key = (PrivateKey) store.getKey(args[0], null);
    String algorithm = "SHA256with" + (key.getAlgorithm().equals("EC") ? "ECDSA" : "RSA");
    int wrong = 0;
    for (int i = 0; i < Integer.parseInt(args[1]); i += 1) {
      byte[] order = ("order " + i).getBytes();
      Signature signature = Signature.getInstance(algorithm, provider);
      signature.initSign(key);
      signature.update(order);
      byte[] made = signature.sign();
      Signature check = Signature.getInstance(algorithm);
      check.initVerify(store.getCertificate(args[0]));
      check.update(order);
      if (!check.verify(made)) wrong += 1;
    }
    System.out.println(wrong == 0 ? "Verified OK" : "Verification failure");
  }
}`;

const SIGN_NODE = `
import pkcs11 from 'pkcs11js';

const module = new pkcs11.PKCS11();
module.load(process.env.KEYSPAN_PKCS11_MODULE);
module.C_Initialize({ flags: pkcs11.CKF_OS_LOCKING_OK });
const [slot] = module.C_GetSlotList(true);
const session = module.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
module.C_Login(session, pkcs11.CKU_USER, process.env.KEYSPAN_P11_PIN);
module.C_FindObjectsInit(session, [
  { type: pkcs11.CKA_CLASS, value: pkcs11.CKO_PRIVATE_KEY },
  { type: pkcs11.CKA_LABEL, value: 'signer' },
]);
const key = module.C_FindObjects(session);
module.C_FindObjectsFinal(session);
module.C_SignInit(session, { mechanism: pkcs11.CKM_SHA256_RSA_PKCS }, key);
const signature = module.C_Sign(session, Buffer.from('an order of ten\\n'), Buffer.alloc(512));
process.stdout.write(signature);
module.C_Finalize();`;

/** Goes on from the manual's recipe for pkcs11-tool, with RSA-OAEP, ECDSA and AES. */
const MORE_MECHANISMS = `
openssl pkeyutl -encrypt -pubin -keyform DER -inkey signer.der -in order.txt -out order.enc \\
  -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256
p11 --decrypt --mechanism RSA-PKCS-OAEP --hash-algorithm SHA256 --mgf MGF1-SHA256 --id 0a \\
  --input-file order.enc --output-file order.dec
cmp order.txt order.dec
openssl dgst -sha256 -binary -out order.hash order.txt
p11 --sign --mechanism ECDSA --signature-format openssl --id 0b \\
  --input-file order.hash --output-file order.ec
p11 --read-object --type pubkey --id 0b --output-file curve.der
openssl pkeyutl -verify -pubin -keyform DER -inkey curve.der -in order.hash -sigfile order.ec
p11 --keygen --key-type AES:32 --label sealer --id 0c
p11 --encrypt --mechanism AES-ECB --id 0c --input-file order.txt --output-file order.aes
p11 --decrypt --mechanism AES-ECB --id 0c --input-file order.aes --output-file order.dec
cmp order.txt order.dec
p11 --delete-object --type secrkey --id 0c
p11 --list-objects --type secrkey`;

/** Loads a private key the way nginx does: with an engine that is loaded but not initialized. */
const LOAD_KEY = `
import ctypes, sys
crypto = ctypes.CDLL('libcrypto.so.3')
for name in ('ENGINE_by_id', 'ENGINE_load_private_key'):
    getattr(crypto, name).restype = ctypes.c_void_p
OPENSSL_INIT_LOAD_CONFIG = 0x40
crypto.OPENSSL_init_crypto(ctypes.c_uint64(OPENSSL_INIT_LOAD_CONFIG), None)
engine = ctypes.c_void_p(crypto.ENGINE_by_id(b'pkcs11'))
key = crypto.ENGINE_load_private_key(engine, sys.argv[1].encode(), None, None)
print('a private key' if key else 'nothing', flush=True)
`;

const PAIRS = `
import java.security.*;
public class Pairs {
  public static void main(String[] args) throws Exception {
    Provider provider = Security.getProvider("SunPKCS11").configure(args[0]);
    KeyStore.getInstance("PKCS11", provider).load(null, args[1].toCharArray());
    int made = 0;
    for (String type : new String[] {"EC", "RSA", "EC", "RSA"}) {
      KeyPairGenerator generator = KeyPairGenerator.getInstance(type, provider);
      generator.initialize(type.equals("EC") ? 256 : 2048);
      if (generator.generateKeyPair().getPrivate() != null) made += 1;
    }
    System.out.println("made " + made);
  }
}`;

/** Goes on from the manual's recipe for the engine, with a request and a stored certificate. */
const MORE_CERTIFICATES = `
openssl req -new -engine pkcs11 -keyform engine -key "$KEY" -subj /CN=localhost -out site.csr
openssl req -verify -noout -in site.csr
openssl x509 -in site.pem -outform DER -out site.der
pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --login --pin "$KEYSPAN_P11_PIN" \\
  --write-object site.der --type cert --label signer --id 0a`;

const formatServerCommand = (port: number): string =>
  'openssl s_server -engine pkcs11 -keyform engine -key "$KEY" -cert site.pem ' +
  `-accept 127.0.0.1:${port} -www -quiet`;

const GNUTLS = `
export GNUTLS_PIN="$KEYSPAN_P11_PIN"
gnutls() { p11tool --provider "$KEYSPAN_PKCS11_MODULE" --login "$@"; }
TOKEN=$(gnutls --list-token-urls | grep Keyspan)
gnutls --generate-privkey ecdsa --curve secp256r1 --label gnu "$TOKEN"
gnutls --test-sign "$TOKEN;object=gnu;type=private"
gnutls --list-all "$TOKEN"`;

const NSS = String.raw`
mkdir nss
certutil -N -d sql:nss --empty-password
modutil -force -dbdir sql:nss -add Keyspan -libfile "$KEYSPAN_PKCS11_MODULE"
SLOT=$(modutil -dbdir sql:nss -list Keyspan | sed -n 's/.*Token Name: *\([^ ]*\) *$/\1/p')
printf %s "$KEYSPAN_P11_PIN" > pin
head -c 64 /dev/urandom > noise
certutil -S -d sql:nss -h "$SLOT" -f pin -z noise -n web -s CN=web -x -t u,u,u -k rsa -g 2048
certutil -L -d sql:nss -h "$SLOT" -f pin
certutil -K -d sql:nss -h "$SLOT" -f pin`;

const LIST = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --login --pin "$KEYSPAN_P11_PIN" -O';

let daemon: DaemonFixture;
let folder: RecipeFolder;

/** Kills each HSM in turn, and waits until it is back. */
async function killEach(between: () => Promise<void>): Promise<void> {
  for (const { id } of await daemon.allActive()) {
    await callOperator(daemon.home, 'HsmKill', { id });
    await between();
    await callOperator(daemon.home, 'HsmStart', { id });
    await daemon.hsm(id);
  }
}

describe.each(sample(['own', 'stock'], 1))('the recipes, with the %s module,', (module) => {
  beforeAll(async () => {
    daemon = await DaemonFixture.start({ hsms: 2 });
    folder = new RecipeFolder(daemon.home.root, module);
  });
  afterAll(async () => {
    folder[Symbol.dispose]();
    await daemon[Symbol.asyncDispose]();
  });

  test('for pkcs11-tool create keys and signatures that OpenSSL verifies', () => {
    const output = folder.run(`${SIGN}
      p11 --keypairgen --key-type EC:prime256v1 --label curve --id 0b
      p11 --list-objects`);
    expect(output).toContain('Verified OK');
    expect(output.match(/Private Key Object/g)?.length).toBe(4);
  });

  test('for pkcs11-tool decrypt what OpenSSL encrypted, and destroy a key', () => {
    const [shorthand = ''] = SIGN.split('\n');
    const output = folder.run(`${shorthand}\n${MORE_MECHANISMS}`);
    expect(output).toContain('Signature Verified Successfully');
    // the key is listed when it is created, but not after it is destroyed
    expect(output.match(/Secret Key Object/g)?.length).toBe(1);
  });

  test("run all of pkcs11-tool's self-tests in two lines, without an error", () => {
    const first = block('Load the module');
    const output = folder.run(first.split('\n').slice(1).join('\n'));
    expect(output).toContain('No errors');
    expect(output).not.toMatch(/ERR:/);
  });

  test('for OpenSSL create requests and certificates, and serve TLS', async () => {
    const made = folder.run(ENGINE + MORE_CERTIFICATES);
    expect(made).toContain('site.pem: OK');
    expect(made).toContain('Certificate Object');
    const port = await freePort();
    const output = folder.run(`${ENGINE_VARIABLES}
      ${formatServerCommand(port)} &
      trap "kill $!" EXIT
      sleep 1
      echo | openssl s_client -connect 127.0.0.1:${port} -CAfile site.pem -brief \\
        -verify_return_error`);
    expect(output).toMatch(/Verification: OK/);
  });

  test('for OpenSSL provide keys to servers that do not initialize the engine', () => {
    folder.write('load.py', LOAD_KEY);
    expect(folder.run(`${ENGINE_VARIABLES}\npython3 load.py "$KEY"`)).toContain('a private key');
  });

  test('for nginx serve TLS, including from new workers', async () => {
    const port = await freePort();
    folder.write('nginx.conf', nginxSettings(blocks(PAGE, 'nginx')[0], port));
    const ask = `curl -sS --max-time 20 --retry 5 --retry-connrefused --cacert site.pem $SITE`;
    const output = folder.run(`${ENGINE_VARIABLES}
      SITE=https://localhost:${port}
      sed -i "s/=PIN/=$KEYSPAN_P11_PIN/" nginx.conf
      ${NGINX} -e nginx.log -p "$PWD" -c nginx.conf > /dev/null 2>&1
      trap 'kill $(cat nginx.pid)' EXIT
      ${ask} && kill -HUP $(cat nginx.pid) && sleep 1 && ${ask}`);
    expect(output.match(/signed in the cluster/g)?.length).toBe(2);
  });

  test('for Java leave no unstored key pair behind', async () => {
    folder.write('Pairs.java', PAIRS);
    const [configure = ''] = block('Use Java').split('\n');
    const objects = (): string => folder.run(LIST);
    const before = objects();
    const made = folder.run(`${configure}\njava Pairs.java java.cfg "$KEYSPAN_P11_PIN"`);
    expect(made).toContain('made 4');
    expect(objects()).toBe(before);
  });

  test('for Java create keys and sign, including from a program', () => {
    const made = folder.run(`${block('Use Java')}
      $KEYTOOL -genkeypair -alias invoices -keyalg EC -groupname secp256r1 -dname CN=invoices
      $KEYTOOL -certreq -alias orders | openssl req -verify -noout`);
    expect(made).toMatch(/orders, PrivateKeyEntry/);
    const keys = folder.run(`${LIST} --type privkey --id ${Buffer.from('orders').toString('hex')}`);
    expect(keys).toMatch(/never extractable, local$/m);
    folder.write('Sign.java', SIGN_JAVA);
    const output = folder.run('java Sign.java orders 3\njava Sign.java invoices 3');
    expect(output.match(/Verified OK/g)?.length).toBe(2);
  });

  test('for GnuTLS create a key and test it', () => {
    const output = folder.run(GNUTLS);
    expect(output).toContain('Verifying against public key in the token... ok');
  });

  test('for p11-kit make the cluster visible to all of its clients', async () => {
    const output = folder.runAtHome(block('Register the module with p11-kit'));
    const { cluster } = await daemon.status();
    expect(output).toContain(`token: ${cluster.id}`);
    expect(output).toContain(`Label: ${cluster.id}`);
  });

  test('for p11-kit reach a cluster on another machine', () => {
    const [entry] = blocks(PAGE, 'ini');
    const output = folder.runAtHome(`
      keyspan cert issue --principal arn:aws:iam::123456789012:user/signer --out far
      unset P11_KIT_SERVER_ADDRESS KEYSPAN_ENDPOINTS
      export KEYSPAN_HOME=$PWD/nobody KEYSPAN_CLIENT_DIR=$PWD/far
      mkdir -p ~/.config/pkcs11/modules
      echo '${entry}' > ~/.config/pkcs11/modules/keyspan.module
      p11tool --login --set-pin "$KEYSPAN_P11_PIN" --list-all 'pkcs11:model=Keyspan'`);
    expect(output).toMatch(/Label: signer$/m);
  });

  test('for Node sign with pkcs11js', () => {
    folder.write('sign.mjs', SIGN_NODE);
    const output = folder.run(`node sign.mjs > node.sig
      openssl dgst -sha256 -verify signer.der -keyform DER -signature node.sig order.txt`);
    expect(output).toContain('Verified OK');
  });

  test('for NSS create a certificate in the token', () => {
    const output = folder.run(NSS);
    expect(output).toMatch(/:web +u,u,u/);
  });

  test('for OpenSSH list keys that a user can log in with', async () => {
    folder.run(`ssh-keygen -D "$KEYSPAN_PKCS11_MODULE" | grep ' signer$' > authorized_keys`);
    const port = await freePort();
    const { username } = userInfo();
    if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true });
    folder.run("ssh-keygen -q -t ed25519 -N '' -f host");
    const given = {
      ListenAddress: '127.0.0.1',
      AuthorizedKeysFile: join(folder.path, 'authorized_keys'),
      PidFile: 'none',
      StrictModes: 'no',
      UsePAM: 'no',
      PermitRootLogin: 'yes',
    };
    const options = Object.entries(given).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
    const words = ['-D', '-f', '/dev/null', '-h', join(folder.path, 'host'), '-p', String(port)];
    const server = spawn('/usr/sbin/sshd', [...words, ...options], { stdio: 'ignore' });
    try {
      folder.write('askpass', '#!/bin/sh\nprintf "%s\\n" "$KEYSPAN_P11_PIN"\n');
      const login = [
        'export SSH_ASKPASS=$PWD/askpass SSH_ASKPASS_REQUIRE=force',
        'for i in 1 2 3 4 5 6 7 8 9 10; do',
        '  ssh -F none -o PKCS11Provider="$KEYSPAN_PKCS11_MODULE" -o StrictHostKeyChecking=no \\',
        `    -o UserKnownHostsFile=/dev/null -p ${port} ${username}@127.0.0.1 echo in && break`,
        '  sleep 0.3',
        'done',
      ];
      expect(folder.run(login.join('\n'))).toMatch(/^in$/m);
    } finally {
      server.kill();
    }
  });

  test('let Java keep signing while each HSM is killed in turn', async () => {
    const count = 'for (int i = 0; i < Integer.parseInt(args[1]); i += 1)';
    const untilInput = 'for (int i = 0; System.in.available() == 0; i += 1)';
    const begun = 'if (i == 1) System.out.println("signing");';
    folder.write('Sign.java', SIGN_JAVA.replace(`${count} {`, `${untilInput} {\n      ${begun}`));
    const signing = folder.start('exec java Sign.java orders');
    await signing.says('signing');
    await killEach(async () => {
      await new Promise((resolve) => setTimeout(resolve, 300));
    });
    signing.child.stdin?.end('enough');
    expect((await signing.ended).stdout).toBe('signing\nVerified OK\n');
  });

  test('let an OpenSSL TLS server respond to every client while each HSM is killed in turn', async () => {
    const port = await freePort();
    const server = folder.start(`${ENGINE_VARIABLES}\nexec ${formatServerCommand(port)}`);
    const connect = (): string =>
      folder.run(
        `echo | openssl s_client -connect 127.0.0.1:${port} -CAfile site.pem -brief ` +
          '-verify_return_error -no_ticket',
      );
    try {
      await expect.poll(() => attempt(connect), { timeout: 10_000 }).toContain('OK');
      let answered = 0;
      await killEach(async () => {
        for (let i = 0; i < 4; i += 1) {
          expect(connect()).toContain('Verification: OK');
          answered += 1;
        }
      });
      expect(answered).toBe(8);
    } finally {
      server.kill('SIGTERM');
    }
  });
});

function attempt(work: () => string): string {
  try {
    return work();
  } catch {
    return '';
  }
}
