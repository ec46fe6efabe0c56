// `-` as the value of every output option that the commands define, and as a backup's file.
// @module-tag long
// @module-tag etcd
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadProgram } from '../../src/cli/program.js';
import { findModuleLibrary } from '../../src/core/pkcs11-libraries/module-profile.js';
import { rsaPair } from '../support/cryptography/rsa-pair.js';
import { keyspan } from '../support/daemon/command.js';
import { inShell } from '../support/daemon/shell.js';
import { startEtcd, type Etcd } from '../support/machines/etcd.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-test-'));
const home = join(folder, 'home');
const PASSPHRASE = '--passphrase-file "$F/passphrase"';
const EXPORT = `keyspan backup export "$(< "$F/id")" ${PASSPHRASE}`;
const IMPORTED = /^Imported backup-[^\n]+\n$/;

/** Runs a script in an empty folder, and also returns the files that it has left there. */
async function run(script: string) {
  const cwd = mkdtempSync(join(folder, 'run-'));
  const output = await inShell(script, { env: { KEYSPAN_HOME: home, F: folder }, cwd });
  return { ...output, files: readdirSync(cwd) };
}

// only an installation in etcd issues invitations
let etcd: Etcd;
beforeAll(async () => {
  etcd = await startEtcd();
  const { publicKey } = rsaPair(2048);
  writeFileSync(join(folder, 'enclave.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
  const { stdout, stderr } = await run(`set -e; cd "$F"
    keyspan up --detach --port 0 --hsms 1 --xks-port 0 --advertise 127.0.0.1:0 \\
      --store '${etcd.url()}' --shared shared
    keyspan key create --alias secret
    keyspan key create --alias pair --usage sign
    echo hello > plain
    echo correct horse > passphrase
    keyspan encrypt plain --key secret -o encrypted
    keyspan backup create > id
    echo prepared`);
  if (!stdout.endsWith('prepared\n')) throw new Error(stderr);
});
afterAll(async () => {
  await keyspan(['down'], { home });
  await etcd?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

/** Each command's arguments, a reader of its output, and all that the reader may print. */
const WRITERS: Readonly<Record<string, readonly [words: string, reader: string, RegExp]>> = {
  invite: ['', 'cat', /^\S+\n$/],
  'pkcs11 config': ['module', 'cat', /^# Keyspan[^]*sock\n$/],
  'pkcs11 probe': [findModuleLibrary(), 'cat', /^\{[^]*"libraries"[^]*\}\n$/],
  'key public-key': ['pair', 'cat', /^-----BEGIN PUBLIC KEY[^]*END PUBLIC KEY-----\n$/],
  encrypt: ['"$F/plain" --key secret', 'keyspan decrypt -', /^hello\n$/],
  decrypt: ['"$F/encrypted"', 'cat', /^hello\n$/],
  sign: [
    '"$F/plain" --key pair',
    'keyspan verify "$F/plain" --key pair --signature /dev/stdin',
    /^valid/,
  ],
  // a COSE signature is an array of four items
  attest: ['--public-key "$F/enclave.pem"', 'od -An -tx1', /^ 84 44/],
  'xks credential create': ['', 'cat', /^\{[^]*RawSecretAccessKey[^]*\}\n$/],
  'backup export': [
    `"$(< "$F/id")" ${PASSPHRASE}`,
    `keyspan backup import - ${PASSPHRASE}`,
    IMPORTED,
  ],
};

function listOutputs(command: Command, path: readonly string[] = []): Output[] {
  const own = command.options
    .filter((option) => !option.hidden && /(?:^-o|--out|--output)[ ,]/.test(option.flags))
    .map(({ flags }) => ({ name: path.join(' '), isFile: flags.endsWith('<file>') }));
  return [...own, ...command.commands.flatMap((one) => listOutputs(one, [...path, one.name()]))];
}

interface Output {
  readonly name: string;
  readonly isFile: boolean;
}

const outputs = listOutputs(await loadProgram(['--all']));
const ofFiles = outputs.filter(({ isFile }) => isFile).map(({ name }) => name);

test('the table has every command with an output file', () => {
  expect(Object.keys(WRITERS).toSorted()).toEqual(ofFiles.toSorted());
});

test.each(Object.entries(WRITERS))('%s writes - to standard output', async (name, row) => {
  const [words, reader, expected] = row;
  const { stdout, stderr, files } = await run(`keyspan ${name} ${words} --out - | ${reader}`);
  expect(stdout, stderr).toMatch(expected);
  expect(files).toEqual([]);
});

test('- is still the name of a folder, as in 0.11.0', async () => {
  const issue = 'keyspan cert issue --principal arn:aws:iam::123456789012:root --out -';
  const { stdout, stderr } = await run(`${issue} > /dev/null; ls ./-`);
  expect(stdout, stderr).toContain('client.crt');
});

test('./- is a file', async () => {
  const { stdout, files } = await run(`${EXPORT} -o ./- > /dev/null
    keyspan backup import ./- ${PASSPHRASE}`);
  expect(stdout).toMatch(IMPORTED);
  expect(files).toEqual(['-']);
});

test('an invitation with --json is one JSON document', async () => {
  const { stdout } = await run('keyspan invite -o - --json');
  expect(JSON.parse(stdout)).toHaveProperty('invitation');
});

describe('a backup in a pipe', () => {
  test('has neither JSON nor warnings mixed in', async () => {
    const script = `${EXPORT} -o - --json | keyspan backup import - ${PASSPHRASE} --json`;
    const { stdout, stderr } = await run(script);
    expect(JSON.parse(stdout)).toMatchObject({ id: expect.stringMatching(/^backup-/) });
    expect(stderr).toContain('Anyone with the passphrase');
  });

  test('can be exported with a passphrase from standard input', async () => {
    const { stdout } = await run(`cat "$F/passphrase" "$F/passphrase" |
      keyspan backup export "$(< "$F/id")" -o - > saved
      keyspan backup import - ${PASSPHRASE} < saved`);
    expect(stdout).toMatch(IMPORTED);
  });

  test.each([
    ['', 'Use --passphrase-file'],
    ['--passphrase-file /dev/stdin', 'Use --passphrase-file'],
    [PASSPHRASE, 'Standard input is empty'],
  ])('is not imported from an empty pipe with "%s"', async (option, message) => {
    const { stdout, stderr } = await run(`true | keyspan backup import - ${option}; echo $?`);
    expect(stdout).toBe('252\n');
    expect(stderr).toContain(message);
    expect(stderr).toContain('./-');
  });
});
