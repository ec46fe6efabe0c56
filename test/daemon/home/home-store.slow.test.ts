// @module-tag etcd
// @module-tag faketime
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { lockAddresses } from '../../support/daemon/released-home.js';
import { fakeDate } from '../../support/faketime.js';
import { startEtcd, type Etcd } from '../../support/machines/etcd.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const RELEASED = join(import.meta.dirname, '../../vectors/home-v1');
const UP = ['up', '--detach', '--port', '0'];
const ANY_PORT = ['--advertise', '127.0.0.1:0'];

let etcd: Etcd;
beforeAll(async () => void (etcd = await startEtcd()));
afterAll(() => etcd?.[Symbol.asyncDispose]());

function makeHome(env = {}) {
  const home = join(temporaryDirectory(), 'home');
  onTestFinished(async () => void (await keyspan(['down'], { home })));
  const attempt = (...args: string[]) => keyspan(args, { home, env });
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await attempt(...args);
    if (code !== 0) throw new Error(`keyspan ${args.join(' ')}: ${stderr}`);
    return stdout.toString();
  };
  const call = async (action: string, params: object) =>
    JSON.parse(await run('call', action, JSON.stringify(params)));
  return { home, attempt, run, call };
}

test('a home in etcd restarts without an option, and no other daemon can use its store', async () => {
  const [first, second, copy, url] = [makeHome(), makeHome(), makeHome(), etcd.url()];
  await first.run(...UP, ...ANY_PORT, '--hsms', '1', '--store', url);
  const { KeyId } = (await first.call('CreateKey', {})).KeyMetadata;
  expect(await etcd.ctl('get', '--prefix', '--keys-only', '/keyspan/')).toContain(KeyId);
  await expect(second.run(...UP, '--store', url)).rejects.toThrow('holds another installation');
  await first.run('down');
  cpSync(first.home, copy.home, { recursive: true });
  await first.run(...UP);
  await expect(copy.run(...UP)).rejects.toThrow(/KeyspanRefused/);
  await first.call('Encrypt', { KeyId, Plaintext: 'aGk=' });
});

test('a home of 0.1.0 moves to etcd and back, and keeps working', MANY_STEPS, async () => {
  const archive = join(RELEASED, 'home.tar.gz');
  using _alone = lockAddresses(archive, 'exclusive');
  // on this date, none of the home's backups has expired
  const { home, run, call } = makeHome(fakeDate('@2027-01-01 00:00:00'));
  const url = etcd.url();
  const { letters } = JSON.parse(readFileSync(join(RELEASED, 'expect.json'), 'utf8'));
  mkdirSync(home, { mode: 0o700 });
  spawnSync('tar', ['-xzf', archive, '-C', home, '--strip-components=1']);
  const letter = { CiphertextBlob: letters[0], EncryptionContext: { n: '0' } };
  await expect(run(...UP, '--store', url)).rejects.toThrow('keyspan store move');

  expect(await run('store', 'move', '--to', url)).toMatch(/^Moved \d+ records to etcd:/);
  const [shared, backups] = [temporaryDirectory(), readdirSync(join(home, 'backups'))];
  await run(...UP, ...ANY_PORT, '--shared', shared);
  expect(readdirSync(join(shared, 'backups'))).toContain(backups[0]);
  expect(atob((await call('Decrypt', letter)).Plaintext)).toBe('letter 0');
  const { KeyId } = (await call('CreateKey', {})).KeyMetadata;
  const { CiphertextBlob } = await call('Encrypt', { KeyId, Plaintext: 'aGk=' });
  await expect(run('store', 'move', '--to', 'sqlite')).rejects.toThrow('keyspan down');
  await run('down');

  await run('store', 'move', '--to', 'sqlite');
  expect(readdirSync(join(shared, 'backups'))).toEqual([]);
  rmSync(shared, { recursive: true });
  expect(readdirSync(join(home, 'backups'))).toEqual(expect.arrayContaining(backups));
  await run(...UP);
  expect((await call('Decrypt', { CiphertextBlob })).Plaintext).toBe('aGk=');
  await run('audit', 'verify');
  expect(readFileSync(join(home, 'logs/daemon.log'), 'utf8')).not.toContain('store is behind');
});

test('a home is not moved to SQLite while other machines have some of its HSMs', async () => {
  const [first, second, folder] = [makeHome(), makeHome(), temporaryDirectory()];
  const place = [...UP, ...ANY_PORT, '--store', etcd.url(), '--shared', join(folder, 'shared')];
  await first.run(...place, '--no-cluster');
  await first.run('invite', '-o', join(folder, 'invitation'));
  await second.run(...place, '--no-cluster', '--join', join(folder, 'invitation'));
  for (const { run } of [second, first]) await run('down');
  await expect(first.run('store', 'move', '--to', 'sqlite')).rejects.toThrow('has other machines');
  await second.run(...UP, '--no-cluster');
});

test('mistakes are refused before anything is created', async () => {
  const { run } = makeHome();
  await expect(run('store', 'move', '--to', etcd.url())).rejects.toThrow('not a Keyspan home');
  await expect(run('store', 'move', '--to', 'postgres://one')).rejects.toThrow('must look like');
  await expect(run(...UP, '--store', 'one:2379')).rejects.toThrow('must look like');
  await expect(run(...UP, '--ephemeral', '--store', etcd.url())).rejects.toThrow('ephemeral');
});
