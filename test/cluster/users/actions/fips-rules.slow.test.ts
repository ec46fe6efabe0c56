// For cloudhsm-cli, a check must report exactly what a cluster in FIPS mode refuses.
// @module-tag long
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { FIPS_RULES } from '../../../../src/protocol/rules/call-rules.js';
import { withoutNpm } from '../../../support/manual/manual-examples.js';
import { outputIn } from '../../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const PAIR = 'key generate-asymmetric-pair';
const SECRET = 'key generate-symmetric generic-secret --label secret --key-length-bytes';
const SIGN = 'crypto sign ecdsa --key-filter attr.label=ec --data aGk= --hash-function';
const wrap = (mechanism: string, key: string): string =>
  `key wrap ${mechanism} --payload-filter attr.label=payload ` +
  `--wrapping-filter attr.label=${key} --path ${mechanism}.bin`;
const unwrap = (mechanism: string, key: string, type: string): string =>
  `key unwrap ${mechanism} --filter attr.label=${key} --data-path ${mechanism}.bin ` +
  `--label unwrapped --key-type-class ${type}`;

const ALLOWED = [
  `${PAIR} ec --curve secp384r1 --public-label ec-public --private-label ec ` +
    '--private-attributes sign=true',
  `${PAIR} rsa --modulus-size-bits 2048 --public-exponent 65537 --public-label rsa-public ` +
    '--private-label rsa --public-attributes wrap=true --private-attributes unwrap=true sign=true',
  'key generate-symmetric aes --label aes --key-length-bytes 32 --attributes wrap=true unwrap=true',
  'key generate-symmetric aes --label payload --key-length-bytes 24',
  'crypto sign rsa-pkcs --key-filter attr.label=rsa --data aGk= --hash-function sha256',
  `${SECRET} 14`,
  `${SIGN} sha384`,
  wrap('aes-no-pad', 'aes'),
  unwrap('aes-no-pad', 'aes', 'aes'),
];

const REFUSED = {
  'fips-weak-hash': [`${SIGN} sha256`],
  'fips-rsa-pkcs': [wrap('rsa-pkcs', 'rsa-public'), unwrap('rsa-pkcs', 'rsa', 'aes')],
  'fips-des3': [unwrap('aes-no-pad', 'aes', 'des3')],
  'fips-ed25519': [
    `${PAIR} ec --curve ed25519 --public-label ed-public --private-label ed`,
    'key import pem --path ed25519.pem --label imported --key-type-class ec-public',
  ],
  'fips-short-secret': [`${SECRET} 13`],
};

/** Runs all commands in one session, under these commands of Keyspan. */
async function runUnder(wrapper: string): Promise<{ folder: string; output: string }> {
  const folder = temporaryDirectory();
  const { publicKey } = generateKeyPairSync('ed25519');
  writeFileSync(join(folder, 'ed25519.pem'), publicKey.export({ format: 'pem', type: 'spki' }));
  // something to unwrap, even if wrapping is refused
  writeFileSync(join(folder, 'rsa-pkcs.bin'), Buffer.alloc(256, 1));
  const SCRIPT = [
    'cloudhsm-cli interactive <<END',
    'login --username $HSM_USER --role crypto-user --password=$HSM_PASSWORD',
    ...ALLOWED,
    ...Object.values(REFUSED).flat(),
    'END',
  ].join('\n');
  const command = `${wrapper} -- bash -c "$SCRIPT" || true`;
  const env = { ...withoutNpm(), KEYSPAN_HOME: '', SCRIPT };
  return { folder, output: await outputIn(folder, ['bash', '-c', command], env) };
}

test('each rule has a command that FIPS mode refuses', async () => {
  expect(Object.keys(REFUSED)).toEqual(Object.keys(FIPS_RULES));
  const { output } = await runUnder('keyspan run --hsms 2 --cloudhsm --fips');
  const errors = [...output.matchAll(/"error_code": 1,\s+"data": (.*)/g)].map((match) => match[1]);
  const refusal = expect.stringMatching(/FIPS mode|weaker than the key/);
  expect(errors).toEqual(
    Object.values(REFUSED)
      .flat()
      .map(() => refusal),
  );
});

test('a check reports each of those commands under its rule, but not with --no-fips', async () => {
  const { folder, output } = await runUnder(
    'keyspan check --hsms 2 --cloudhsm --report fips -- keyspan check --no-fips --report plain',
  );
  const listBrokenRules = (report: string): string[] =>
    JSON.parse(readFileSync(join(folder, report), 'utf8')).findings.flatMap(
      ({ rule, count }: { rule: string; count: number }) => Array(count).fill(rule),
    );
  expect(output).not.toContain('"error_code": 1');
  const expected = Object.entries(REFUSED).flatMap(([rule, commands]) => commands.map(() => rule));
  expect(listBrokenRules('fips')).toEqual(expected);
  expect(listBrokenRules('plain')).toEqual([]);
});
