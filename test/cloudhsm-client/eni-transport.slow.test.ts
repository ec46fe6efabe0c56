import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { EniTransport } from '../../src/cloudhsm-client/eni-transport.js';
import { writeClient } from '../../src/cloudhsm-client/install.js';
import { Layout } from '../../src/cloudhsm-client/layout.js';
import { runTool } from '../../src/cloudhsm-client/tools.js';
import { runLine } from '../../src/cloudhsm-client/cli/program.js';
import { CliSession } from '../../src/cloudhsm-client/cli/session.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { eventually } from '../support/daemon/daemon-fixture.js';

/** A cluster and its clone, whose HSMs have the same private address. */
const ADDRESS = '10.42.0.10';
const ADMIN = '--username admin --role admin --password changeme-please';
let account: CloudHsmAccount;
let layout: Layout;
let [source, clone] = ['', ''];

beforeAll(async () => {
  account = await CloudHsmAccount.open();
  const { home } = account.daemon;
  layout = new Layout(join(home.root, 'client'));
  mkdirSync(layout.path('etc'), { recursive: true });
  const record = { version: 1, home: home.root, endpoint: account.url, files: {} };
  writeFileSync(layout.path('etc/keyspan.json'), JSON.stringify(record));
  source = (await account.create()).ClusterId ?? '';
  await account.createHsm(source, { IpAddress: ADDRESS });
  writeFileSync(layout.path('etc/customerCA.crt'), await account.initialize(source));
  await account.activate(source);
  await account.createHsm(source);
  const { id: SourceBackupId } = await eventually(async () => {
    const { backups } = await callOperator(home, 'BackupList');
    return backups.find(({ state }) => state === 'READY');
  }, 'a backup');
  const SubnetIds = ['subnet-0aaaaaaa', 'subnet-0bbbbbbb'];
  clone = (await account.create({ SourceBackupId, SubnetIds })).ClusterId ?? '';
  await account.createHsm(clone, { IpAddress: ADDRESS });
  await Promise.all([account.active(source, 2), account.active(clone, 1)]);
}, 120_000);
afterAll(() => account?.[Symbol.asyncDispose]());

const configure = async (line: string, component = 'cli'): Promise<void> =>
  expect(await runTool(layout.prefix, `configure-${component}`, line.split(' '))).toBe(0);

/** Starts an interactive session, and returns a function that runs a command in it. */
function openSession(): (line: string) => Promise<unknown> {
  const session = new CliSession(new EniTransport(layout));
  onTestFinished(() => session.end());
  const answer = (): Promise<undefined> => Promise.resolve(undefined);
  const context = { session, terminal: { secret: answer, question: answer } };
  return (line) => runLine(line.split(' '), { context, single: false });
}

test('an address that two clusters have needs --cluster-id', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  await configure(`-a ${ADDRESS}`);
  await expect(openSession()('user list')).rejects.toThrow('Failed to initialize hsm1 context');
  expect(String(stderr.mock.lastCall)).toMatch(/is ambiguous.* --cluster-id/);
  await configure(`-a ${ADDRESS} --cluster-id ${clone}`);
  expect(await openSession()('cluster hsm-info')).toMatchObject({ data: { hsms: { length: 1 } } });
});

test('with two clusters configured, a user is replicated from one to the other', async () => {
  await configure(`add-cluster --cluster-id ${source}`);
  const run = openSession();
  await expect(run('user list')).rejects.toThrow('Choose one with --cluster-id');
  await expect(run('user list --cluster-id cluster-aaaaaaaaaaa')).rejects.toThrow('is not in');
  for (const id of [source, clone]) await run(`login ${ADMIN} --cluster-id ${id}`);
  const alice = '--username alice --role crypto-user';
  await run(`user create ${alice} --password password-1 --cluster-id ${source}`);
  expect(JSON.stringify(await run(`user list --cluster-id ${clone}`))).not.toContain('alice');
  await run(
    `user replicate ${alice} --source-cluster-id ${source} --destination-cluster-id ${clone}`,
  );
  expect(JSON.stringify(await run(`user list --cluster-id ${clone}`))).toContain('alice');
});

test('the library shows each of the two clusters as a slot', async () => {
  await writeClient(layout, { prefix: layout.prefix, home: account.daemon.home.root });
  for (const id of [source, clone]) await configure(`add-cluster --cluster-id ${id}`, 'pkcs11');
  const words = ['--module', layout.path('lib/libcloudhsm_pkcs11.so'), '--list-slots'];
  const { stdout } = await promisify(execFile)('pkcs11-tool', words);
  expect(stdout.match(/^Slot .*/gm)).toEqual([
    `Slot 0 (0x2000000000000001): Keyspan ${source}`,
    `Slot 1 (0x2000000000000002): Keyspan ${clone}`,
  ]);
});
