import * as fc from 'fast-check';
import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, test } from 'vitest';
import {
  readCertificates,
  readPrivateKey,
  readPublicKey,
  toTlsIdentity,
  type KeyInput,
} from '../../../src/core/text/input-keys.js';
import { InputError } from '../../../src/core/text/input-text.js';
import { OpenSsl } from '../../support/programs/openssl.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const openssl = new OpenSsl();
afterAll(() => openssl[Symbol.dispose]());

const files = {
  RSA: openssl.file(rsaPair().privateKey.export({ format: 'pem', type: 'pkcs8' })),
  EC: openssl.file(openssl.run('ecparam', '-genkey', '-name', 'prime256v1')),
  ED: openssl.file(openssl.run('genpkey', '-algorithm', 'ed25519')),
} as Record<string, string>;
/** Runs openssl; the names of `files` stand for their paths. */
const run = (command: string): Buffer =>
  openssl.run(...command.split(' ').map((word) => files[word] ?? word));
files['CRT'] = openssl.file(run('req -x509 -key EC -subj /CN=one'));
files['OTHER'] = openssl.file(run('req -x509 -key RSA -subj /CN=two'));
files['P12'] = openssl.file(run('pkcs12 -export -inkey EC -in CRT -passout pass:x'));
const content = (name: string): Buffer => readFileSync(files[name] ?? '');

/** A file's content as it looks after passing through editors, shells and secret stores. */
function variants(bytes: Buffer): KeyInput[] {
  const base64 = bytes.toString('base64');
  const encoded = [bytes, base64, `${base64.replaceAll(/.{76}/g, '$&\n')}\n`, `"${base64}"`];
  const text = bytes.toString();
  if (!text.includes('-----BEGIN')) return [...encoded, bytes.toString('hex')];
  return [
    ...encoded,
    ...['\r\n', '\r', ' ', '\\n', '\n    '].map((end) => text.replaceAll('\n', end)),
    Buffer.from(`\uFEFF${text}`),
    Buffer.from(`\uFEFF${text}`, 'utf16le'),
    Buffer.from(`0 for Köln\n${text}`, 'latin1'),
  ];
}

test.each([
  ['RSA', 'pkey -in RSA -text'],
  ['RSA', 'pkcs8 -topk8 -nocrypt -in RSA -outform DER'],
  ['RSA', 'rsa -in RSA -traditional'],
  ['RSA', 'rsa -in RSA -traditional -outform DER'],
  ['EC', 'ec -in EC'],
  ['EC', 'ec -in EC -outform DER'],
  ['EC', 'ec -in EC -no_public'],
  ['EC', 'ec -in EC -param_enc explicit'],
  ['EC', 'pkcs12 -in P12 -nodes -passin pass:x'],
  ['ED', 'pkey -in ED -outform DER'],
])('the private %s key is read from `openssl %s`', (name, command) => {
  const spki = { format: 'der', type: 'spki' } as const;
  const expected = createPublicKey(content(name)).export(spki);
  for (const input of [content(name), ...variants(run(command))]) {
    expect(createPublicKey(readPrivateKey(input)).export(spki)).toEqual(expected);
  }
});

test.each([
  ['RSA', 'rsa -in RSA -pubout -text'],
  ['RSA', 'rsa -in RSA -pubout -outform DER'],
  ['RSA', 'rsa -in RSA -RSAPublicKey_out'],
  ['RSA', 'rsa -in RSA -RSAPublicKey_out -outform DER'],
  ['EC', 'ec -in EC -pubout -conv_form compressed'],
  ['EC', 'ec -in EC -pubout -param_enc explicit -outform DER'],
  ['EC', 'x509 -in CRT -outform DER'],
])('the public %s key is read from `openssl %s`', (name, command) => {
  const spki = { format: 'der', type: 'spki' } as const;
  const expected = createPublicKey(content(name)).export(spki);
  for (const input of variants(run(command))) {
    expect(readPublicKey(input).export(spki)).toEqual(expected);
  }
});

describe('certificates', () => {
  test.each(['-text', '-outform DER', '-trustout -addtrust serverAuth'])(
    'are read from `openssl x509 %s`',
    (options) => {
      const both = Buffer.concat(
        ['CRT', 'OTHER'].map((name) => run(`x509 -in ${name} ${options}`)),
      );
      for (const input of variants(both)) {
        expect(readCertificates(input).map(({ subject }) => subject)).toEqual(['CN=one', 'CN=two']);
      }
    },
  );

  test("are given to TLS with the key's own first", () => {
    const chain = readCertificates(Buffer.concat(['OTHER', 'EC', 'CRT'].map(content)));
    const { cert = '' } = toTlsIdentity(chain, createPrivateKey(content('EC'))) ?? {};
    expect(new X509Certificate(cert).subject).toBe('CN=one');
    expect(toTlsIdentity(chain, createPrivateKey(content('ED')))).toBeUndefined();
  });
});

test.each([
  ['pkey -in EC -aes256 -passout pass:x', 'an encrypted private key'],
  ['ec -in EC -aes256 -passout pass:x', 'an encrypted private key'],
  ['pkcs8 -topk8 -in EC -passout pass:x -outform DER', 'an encrypted private key'],
  ['pkey -in EC -pubout', 'a public key'],
  ['rsa -in RSA -RSAPublicKey_out -outform DER', 'a public key'],
  ['x509 -in CRT', 'a certificate'],
  ['req -new -key EC -subj /CN=one', 'a certificate signing request'],
  ['req -new -key RSA -subj /CN=one -outform DER', 'a certificate signing request'],
  ['ecparam -name prime256v1', 'curve parameters'],
  ['pkcs12 -export -inkey EC -in CRT -passout pass:x', 'a PKCS #12 archive'],
  ['crl2pkcs7 -nocrl -certfile CRT -outform DER', 'a PKCS #7 bundle'],
])('the output of `openssl %s` is refused as %s', (command, cause) => {
  for (const input of variants(run(command))) {
    expect(() => readPrivateKey(input)).toThrow(`it holds no private key, but ${cause}`);
  }
});

test('other mistakes are named too', () => {
  const twoKeys = Buffer.concat([content('EC'), content('ED')]);
  expect(() => readPrivateKey(twoKeys)).toThrow('it holds several private keys');
  expect(() => readPrivateKey('\n')).toThrow('it is empty');
  expect(() => readCertificates('certs/ca.crt')).toThrow('no certificate in PEM, DER or base64');
  expect(() => readCertificates(content('ED'))).toThrow('no certificate, but a private key');
  expect(() => readPublicKey(content('ED'))).toThrow('no public key, but a private key');
  expect(() => readPublicKey('ssh-rsa AAAAB3Nz me@host')).toThrow('an OpenSSH public key');
  const ssh = ['BEGIN', 'END'].map((edge) => `-----${edge} OPENSSH PRIVATE KEY-----`);
  expect(() => readPrivateKey(ssh.join('\nAAAA\n'))).toThrow(/RSA or ECDSA.* -f COPY/);
});

test('damaged DER is read, or refused with an InputError', async () => {
  const samples = [
    'ec -in EC',
    'ec -in EC -param_enc explicit',
    'ec -in EC -pubout',
    'x509 -in CRT',
  ];
  const ders = samples.map((command) => run(`${command} -outform DER`));
  const property = fc.property(fc.constantFrom(...ders), fc.nat(), fc.nat(255), (der, at, to) => {
    const damaged = Buffer.from(der).fill(to, at % der.length, (at % der.length) + 1);
    try {
      readPublicKey(damaged, { fromPrivateKey: true });
      readPrivateKey(damaged);
      return true;
    } catch (error) {
      return error instanceof InputError;
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
