import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const { daemon, home, run, text, json, failure } = useCommands({ pkcs11Profile: 'softhsm' });

/** Runs OpenSC's pkcs11-tool with the variables of `keyspan env`. */
async function tool(label: string, line: string): Promise<void> {
  const env = { ...process.env, ...(await json('env')) };
  const args = ['--module', env.KEYSPAN_PKCS11_MODULE, '--token-label', label, ...line.split(' ')];
  await promisify(execFile)('pkcs11-tool', args, { env });
}

test('an empty list says how to create a token', async () => {
  const stderr = expect.stringContaining('keyspan token create');
  expect(await run('token list')).toEqual({ code: 0, stdout: '', stderr });
  expect(await json('token list')).toEqual([]);
});

test('token create makes a token that keyspan env names, with both PINs', async () => {
  const file = join(home, 'so-pin');
  writeFileSync(file, 'officer\n');
  const created = await text(`token create app --pin 1234 --so-pin-file ${file}`);
  expect(created).toMatch(/^Created the token app in slot \d+\.$/);
  expect(await json('env')).toMatchObject({ KEYSPAN_P11_TOKEN: 'app', KEYSPAN_P11_PIN: '1234' });
  await tool('app', '--login --login-type so --so-pin officer --init-pin --new-pin 1234');
  expect(await text('token list')).toMatch(/^TOKEN +SLOT .*\napp +\d+ +[\da-f]{16} +0 /);
});

test('token show lists the objects, and private ones only with the PIN', async () => {
  await tool('app', '--pin 1234 --keypairgen --key-type EC:prime256v1 --label signer --id 0a');
  await tool('app', '--pin 1234 --keypairgen --key-type rsa:1024 --label old');
  await tool('app', '--pin 1234 --keygen --key-type AES:32 --label wrapper --private');
  const shown = await text('token show app');
  expect(shown).toMatch(/^PRIVATE_KEY +EC \S*256\S* +signer +0a +yes$/m);
  expect(shown).toMatch(/^PRIVATE_KEY +RSA 1024 bits +old /m);
  expect(shown).toMatch(/^SECRET_KEY +AES 256 bits +wrapper +- +yes$/m);

  // the daemon's copy of the PIN is now outdated
  await tool('app', '--pin 1234 --change-pin --new-pin 4321');
  const { stdout, stderr } = await run('token show app');
  expect(stdout.match(/^\w+_KEY/gm)).toEqual(['PUBLIC_KEY', 'PUBLIC_KEY']);
  expect(stderr).toBe('Private objects: 3. --pin shows them.\n');
  expect((await json('token show app --pin 4321')).objects).toHaveLength(5);
  expect(await failure('token show app --pin 1234')).toContain('has another PIN');
});

test('token create reads the PIN from standard input', async () => {
  const input = Buffer.from('a:b c\n');
  expect((await quickKeyspan(['token', 'create', 'piped'], { home, input })).code).toBe(0);
  expect(await json(['token', 'show', 'piped', '--pin', 'a:b c'])).toMatchObject({ total: 0 });
});

test.each([
  ['token create app --pin 9999', 'KeyspanRefused: The token app already exists.'],
  ['token create new', 'No PIN was given for new.'],
  ['token create new --pin 123', 'The PIN of the token must have 4 to 255 bytes.'],
  ['token create new --pin 1234 --pin-file pin', 'cannot be used with'],
  ['token show absent', 'There is no token absent.'],
])('%s is refused', async (line, message) => {
  expect(await failure(line)).toContain(message);
  expect(await json('token list')).toHaveLength(2);
});

test('token delete needs the serial number if two tokens have the label', async () => {
  const { serial } = await callOperator(daemon.home, 'TokenCreate', {
    label: 'app',
    soPin: '1234',
  });
  expect(await failure('token delete app')).toContain(serial);
  expect(await text(`token delete ${serial}`)).toBe('Deleted the token app.');
  expect(await json('token delete app')).toMatchObject({ label: 'app', objects: 5 });
  expect(await json('token list')).toMatchObject([{ label: 'piped' }]);
});

test('token change-pin takes the old PIN or the SO PIN, and keyspan env follows', async () => {
  await text('token create locker --pin 1234 --so-pin officer');
  const change = 'token change-pin locker --new-pin';
  expect(await text(`${change} 2222`)).toBe('Changed the PIN of the token locker.');
  expect(await json('env')).toMatchObject({ KEYSPAN_P11_PIN: '2222' });
  await tool('locker', '--pin 2222 --change-pin --new-pin forgotten');
  expect(await json('env')).toMatchObject({ KEYSPAN_P11_PIN: '' });

  expect(await failure(`${change} 3333`)).toContain('--so-pin');
  expect(await failure(`${change} 3333 --so-pin 1234`)).toContain('has another SO PIN');
  expect(await failure(`${change} 3 --so-pin officer`)).toContain('4 to 255 bytes');
  await text(`${change} 3333 --so-pin officer`);
  await tool('locker', '--pin 3333 --login --list-objects');
  await text('token delete locker');
});

test('after a scratch token is deleted, keyspan env names the earlier token with its PIN', async () => {
  const named = async (): Promise<string[]> => {
    const { KEYSPAN_P11_TOKEN, KEYSPAN_P11_PIN } = await json('env');
    return [KEYSPAN_P11_TOKEN, KEYSPAN_P11_PIN];
  };
  await text('up --detach --token first:1111 --token second:2222');
  await text('token create scratch --pin 3333');
  expect(await named()).toEqual(['scratch', '3333']);
  await text('token change-pin second --pin 2222 --new-pin 4444');
  await text('token delete scratch');
  expect(await named()).toEqual(['first', '1111']);
  await text('token delete first');
  expect(await named()).toEqual(['second', '4444']);
  await text('token delete second');
});

test('in another profile, token create says how to switch', async () => {
  const other = DaemonFixture.ofTest();
  await other.up({ cluster: false, port: 0 });
  const args = ['token', 'create', 'app', '--pin', '1234'];
  const { code, stderr } = await quickKeyspan(args, { home: other.home.root });
  expect([code, stderr]).toEqual([
    252,
    expect.stringContaining('restart --pkcs11-profile softhsm'),
  ]);
});
