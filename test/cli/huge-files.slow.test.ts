// No file ends a command or its daemon, even if both have a small heap.
// @module-tag long
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keyspan } from '../support/daemon/command.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-test-'));
const env = { NODE_OPTIONS: '--max-old-space-size=512' };
const run = (words: string) => {
  const args = words.split(' ').map((word) => word.replace('@', `${folder}/`));
  return keyspan(args, { home: join(folder, 'home'), env });
};

beforeAll(async () => {
  writeFileSync(join(folder, 'huge'), '');
  truncateSync(join(folder, 'huge'), 3 * 2 ** 30);
  writeFileSync(join(folder, 'deep'), '{"a":'.repeat(200_000));
  writeFileSync(join(folder, 'phrase'), 'a passphrase that is long enough');
  writeFileSync(join(folder, 'flat'), `keys: [${'a,'.repeat(8_000_000)}]`);
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(folder, 'public'), publicKey.export({ format: 'pem', type: 'spki' }));
  writeFileSync(join(folder, 'private'), privateKey.export({ format: 'pem', type: 'pkcs8' }));
  const lock = { format: 'pem', type: 'pkcs8', cipher: 'aes-128-cbc', passphrase: 'a' } as const;
  writeFileSync(join(folder, 'locked'), privateKey.export(lock));
  expect((await run('up --detach --hsms 1 --port 0 --pkcs11-profile softhsm')).code).toBe(0);
  const backup = String((await run('backup create')).stdout).trim();
  await run(`backup export ${backup} --out @backup --passphrase-file @phrase`);
  await run('token create a --pin 1234');
  await run('xks credential create --out @credential');
  await run('key create --spec ECC_NIST_P256 --alias signing');
});
afterAll(async () => {
  await run('down');
  rmSync(folder, { recursive: true });
});

const ROOT = 'arn:aws:iam::123456789012:root';
const COMMANDS = [
  'up --seed FILE',
  'run --seed FILE -- true',
  'run --module FILE -- true',
  'check --baseline FILE -- true',
  'drill --baseline FILE -- true',
  'cluster review --baseline FILE',
  'cluster review --aws-root FILE',
  'backup import FILE --passphrase-file @phrase',
  'backup import @backup --passphrase-file FILE',
  'key create --policy FILE',
  'call CreateKey file://FILE',
  'report --baseline FILE',
  'report FILE',
  'up --join FILE --store etcd://127.0.0.1:1 --home @other',
  'token create b --pin-file FILE',
  'token create b --pin 1234 --so-pin-file FILE',
  'token change-pin a --pin 1234 --new-pin-file FILE',
  'token import a FILE --pin 1234',
  'token import a @locked --pin 1234 --password-file FILE',
  'pkcs11 probe FILE',
  'pkcs11 stdio --endpoint wss://127.0.0.1:1 --ca FILE',
  'xks policy FILE',
  'key import FILE',
  'key-store create a --password-file FILE',
  'key-store create a --xks https://127.0.0.1:1 --credential FILE',
  'verify @phrase --key alias/signing --signature FILE',
  'attest --public-key FILE',
  'attest --public-key @public --root FILE',
  'xks check https://127.0.0.1:1 --key a --credential FILE',
  ...['ca', 'verify', 'other-credential', 'private-key @private --certificate'].map(
    (option) => `xks check https://127.0.0.1:1 --key a --credential @credential --${option} FILE`,
  ),
  'xks credential create --policy FILE',
  `policy explain --key-policy FILE --action kms:Sign --key alias/signing --principal ${ROOT}`,
  'cluster review --manufacturer-root FILE',
  'cluster review --trust-anchor FILE',
  'user create a --password-file FILE',
  'user create a --password-file @phrase --admin-password-file FILE',
  'user delete a --approval FILE',
  'user sign-token FILE --key @private',
];

test.each(COMMANDS.flatMap((command) => ['huge', 'deep'].map((file) => [command, file])))(
  '%s refuses a %s file, and names it or its option',
  async (command, file) => {
    const { code, stderr } = await run(command.replace('FILE', `@${file}`));
    const option = /--[a-z-]+(?= FILE)/.exec(command)?.[0] ?? '/';
    expect(stderr).toMatch(new RegExp(`${folder}/${file}|"${option} must`));
    expect(code).not.toBe(0);
  },
);

test('the daemon outlives a seed that needs more than its heap', async () => {
  const findPid = async () => JSON.parse(String((await run('status --json')).stdout)).pid;
  const pid = await findPid();
  expect((await run('up --seed @flat')).stderr).toContain('write it as JSON');
  expect(await findPid()).toBe(pid);
});
