// @module-tag long
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { expandedKeyBytes } from '../../../src/core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import {
  extractSecret,
  pkcs8FromSecret,
  spkiFromSecret,
  type PostQuantumSecret,
} from '../../../src/hsm/token/keys/post-quantum-secret.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';
import { ProfileFixture } from '../../support/pkcs11/p11-profile.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';

const programs = new ModulePrograms();
const SETS = [
  ['ML-KEM-512', '1'],
  ['ML-KEM-768', '2'],
  ['ML-KEM-1024', '3'],
] as const;

let fixture: P11Fixture;
let command: string[];
let opensslPath: string;
beforeAll(async () => {
  opensslPath = join(condaPackages('openssl=3.5'), 'bin/openssl');
  command = [await programs.program('version-3-2'), await programs.sanitizedModule()];
  fixture = await P11Fixture.start({ hsms: 1 });
}, INSTALL_TIMEOUT_MS);
afterAll(async () => {
  programs[Symbol.dispose]();
  await fixture[Symbol.asyncDispose]();
});

const start = (words: readonly string[], socket = fixture.socket): RunningProgram =>
  new RunningProgram(
    [...command, fixture.pin, ...words],
    { KEYSPAN_PKCS11_SOCKET: socket },
    programs.folder,
  );
const openssl = (words: string): Buffer =>
  execFileSync(opensslPath, words.split(' '), {
    cwd: programs.folder,
    env: { OPENSSL_CONF: '/dev/null' },
  });
const writeHex = (name: string, hex: string): void =>
  writeFileSync(join(programs.folder, name), hex, 'hex');
const readHex = (name: string): string => readFileSync(join(programs.folder, name), 'hex');

test('each function of 3.2 follows the standard', async () => {
  expect(await start(['calls']).ended).toEqual({ code: 0, output: '' });
});

test.each(SETS)('%s: OpenSSL 3.5 decapsulates what Keyspan encapsulated', async (name, set) => {
  openssl(`genpkey -algorithm ${name} -out key.pem`);
  const value = extractPublicKeyBits(openssl('pkey -in key.pem -pubout -outform DER'));
  const { code, output } = await start(['encapsulate', set, Buffer.from(value).toString('hex')])
    .ended;
  expect(code, output).toBe(0);
  const [ciphertext = '', secret] = output.split('\n');
  writeHex('ciphertext', ciphertext);
  openssl('pkeyutl -decap -inkey key.pem -in ciphertext -secret secret');
  expect(secret).toBe(readHex('secret'));
});

test.each(SETS)('%s: Keyspan decapsulates what OpenSSL 3.5 encapsulated', async (name, set) => {
  const application = start(['decapsulate', set]);
  await application.says('\n');
  const spki = application.output.trim();
  writeHex('public.der', spki);
  expect(openssl('pkey -pubin -in public.der -noout -text').toString()).toContain(name);
  openssl('pkeyutl -encap -pubin -inkey public.der -out ciphertext -secret secret');
  application.signal('SIGUSR1');
  expect(await application.ended).toEqual({ code: 0, output: `${spki}\n${readHex('secret')}\n` });
});

test.each([...SETS.map(([name]) => name), 'ML-DSA-44', 'ML-DSA-65', 'ML-DSA-87'])(
  "%s: OpenSSL 3.5's key without a seed has the same public key and PKCS #8 in Keyspan",
  (name) => {
    const format = `-provparam ${name.slice(0, 6).toLowerCase()}.output_formats=priv-only`;
    openssl(`genpkey -algorithm ${name} -out key.pem`);
    const pkcs8 = openssl(`pkey -in key.pem ${format} -outform DER`);
    const { set, secret } = extractSecret(pkcs8) as PostQuantumSecret;
    expect(secret).toHaveLength(expandedKeyBytes(set));
    expect(spkiFromSecret(set, secret)).toEqual(openssl('pkey -in key.pem -pubout -outform DER'));
    expect(pkcs8FromSecret(set, secret)).toEqual(pkcs8);
  },
);

test('a drill fails an encapsulation, and not the query for its length', async () => {
  using directory = new RunDirectory('drill');
  const file = join(programs.folder, 'report.json');
  const options = '--hsms 1 --strict --call C_EncapsulateKey --only session-lost,response-lost';
  const script = '"$0" "$KEYSPAN_PKCS11_MODULE" "$KEYSPAN_P11_PIN" drill';
  const program = ['sh', '-c', script, ...command.slice(0, 1)];
  await directory.run([...options.split(' '), '--report', file, '--', ...program]);
  const injected = { call: 'C_EncapsulateKey', nth: 1, of: 4 };
  expect(JSON.parse(readFileSync(file, 'utf8'))).toMatchObject({
    passed: true,
    rows: [
      { failure: 'session-lost', result: 'passed', injected },
      { result: 'passed', injected, warning: expect.stringContaining('a second key') as unknown },
    ],
  });
}, 120_000);

test('the default interface is 3.2, also without a daemon', async () => {
  expect((await start(['version']).ended).output).toBe('3.2\n');
  expect((await start(['version'], join(programs.folder, 'none.sock')).ended).output).toBe('3.2\n');
});

test.each(['cloudhsm', 'softhsm'] as const)(
  'the %s profile offers 2.40 by default',
  async (profile) => {
    await using other = new ProfileFixture();
    await other.start(profile);
    expect((await start(['version'], other.daemon.home.pkcs11Socket).ended).output).toBe('2.40\n');
  },
);
