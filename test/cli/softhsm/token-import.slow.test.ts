import { beforeAll, expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';
import { inShell } from '../../support/daemon/shell.js';

const { home, path, text, json, failure } = useCommands({ pkcs11Profile: 'softhsm' });

async function shell(script: string): Promise<string> {
  const { stdout, stderr } = await inShell(`set -e\n${script}\necho done`, {
    cwd: home,
    env: await json('env'),
  });
  expect(stdout, stderr).toMatch(/done\n$/);
  return stdout;
}

beforeAll(async () => {
  await text('token create app --pin 1234');
  await shell(`create() { name=$1; shift
      openssl req -x509 -nodes -subj /CN=$name -keyout $name.key -out $name.crt -newkey "$@"; }
    create ca ec -pkeyopt ec_paramgen_curve:P-384
    create rsa rsa:2048 -CA ca.crt -CAkey ca.key
    create ec ec -pkeyopt ec_paramgen_curve:P-256
    create ed ed25519
    openssl pkcs12 -export -inkey rsa.key -in rsa.crt -certfile ca.crt -passout pass:pw -out rsa.p12
    openssl pkcs12 -export -legacy -inkey ca.key -in ca.crt -passout pass: -out legacy.p12
    openssl pkey -in ec.key -aes256 -passout pass:pw | cat - ec.crt > ec.pem
    openssl genpkey -algorithm x25519 -out x.key
    echo letter > letter; openssl dgst -sha256 -binary letter > digest`);
});

const TOOL = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --token-label app --pin 1234';

test.each([
  ['rsa', ['rsa.p12'], '--password pw', 'SHA256-RSA-PKCS -i letter', '-rawin -in letter', 4],
  ['ec', ['ec.pem'], '--password pw', 'ECDSA -f openssl -i digest', '-in digest', 3],
  ['ed', ['ed.crt', 'ed.key'], '--pin 1234', 'EDDSA -i letter', '-rawin -in letter', 3],
  ['legacy', ['legacy.p12'], '--id 0a', 'ECDSA -f openssl -i digest', '-in digest', 3],
])(
  'the key of %s signs for the certificate in the token',
  async (label, files, options, sign, verify, count) => {
    const { objects } = await json(`token import app ${files.map(path).join(' ')} ${options}`);
    expect(objects).toHaveLength(count);
    expect(objects[0]).toMatchObject({ class: 'CKO_PRIVATE_KEY', label, isPrivate: true });
    await shell(`${TOOL} --id ${objects[0].id} --sign -m ${sign} -o signature
    ${TOOL} --id ${objects[0].id} --read-object --type cert | openssl x509 -inform der > read.crt
    openssl pkeyutl -verify -certin -inkey read.crt -sigfile signature ${verify}`);
  },
);

test.each([
  ['ec.key rsa.crt', 'belongs to none of the certificates'],
  ['ec.key rsa.key', 'several private keys'],
  ['rsa.p12 --password other', 'is wrong, or the file is damaged'],
  ['ec.pem --password other', 'is wrong, or the file is damaged'],
  ['letter', 'holds no private key or certificate'],
  ['x.key', 'Only RSA, EC and Ed25519 keys'],
  ['ec.key --pin 9999', 'has another PIN'],
])('%s is refused, and leaves nothing behind', async (line, message) => {
  const [{ objects }] = await json('token list');
  const words = line.replaceAll(/\w+\.\w+|letter/g, path);
  expect(await failure(`token import app ${words}`)).toContain(message);
  expect(await json('token list')).toMatchObject([{ objects }]);
});

test('a label or an id cannot be given to two keys', async () => {
  const line = `token import app ${path('ec.key')}`;
  await text(`${line} --label twice --id 01`);
  expect(await failure(`${line} --label twice --id 02`)).toContain('Give another --label');
  expect(await failure(`${line} --label other --id 01`)).toContain('Give another --id');
});
