import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { authenticatedData, parseCiphertext } from '../../../src/aws/kms/formats/ciphertext.js';
import type { BackupStatus } from '../../../src/protocol/keyspan/backup-actions.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import type { Outcome } from '../../support/daemon/command.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { FrameClient } from '../../support/hsm/hsm-host.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { inShell } from '../../support/daemon/shell.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PASSPHRASE = 'correct horse';
const KMS_WARNING = 'cannot restore KMS keys';
const PLAINTEXT = Buffer.from('what only the first installation knew');

/** A cluster with a KMS key, and a second installation without a cluster. */
let here: DaemonFixture;
let there: CloudHsmAccount;
let folder: string;
beforeAll(async () => {
  [here, there] = await Promise.all([
    DaemonFixture.start({ hsms: 1, port: 0 }),
    CloudHsmAccount.open(),
  ]);
  folder = join(here.home.root, 'moved');
  mkdirSync(folder);
});
afterAll(async () => {
  await Promise.all([here?.[Symbol.asyncDispose](), there?.[Symbol.asyncDispose]()]);
});

const run = (args: readonly string[], home = here.home, input = ''): Promise<Outcome> =>
  quickKeyspan(['backup', ...args], { home: home.root, input: Buffer.from(input) });
const text = ({ stdout }: Outcome): string => stdout.toString();
const file = (name: string, content: string): string => {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
};

const list = async (home = here.home): Promise<BackupStatus[]> =>
  JSON.parse(text(await run(['list', '--json'], home))) as BackupStatus[];

/** The first backup that was not imported. */
async function firstBackup(): Promise<BackupStatus> {
  return await eventually(async () => {
    const backup = (await list()).find(({ region }) => region === 'us-east-1');
    return backup?.state === 'READY' ? backup : undefined;
  }, 'the first backup');
}

/** The backups that the second installation has imported. It also takes some of its own. */
async function listImported(): Promise<BackupStatus[]> {
  const { id } = (await here.status()).cluster;
  return (await list(there.daemon.home)).filter(({ cluster }) => cluster === id);
}

describe('backup', () => {
  test('list shows the backups', async () => {
    const { id } = (await here.status()).cluster;
    const backup = await firstBackup();
    expect(backup).toMatchObject({ cluster: id, account: '123456789012', region: 'us-east-1' });
    const lines = text(await run(['list']))
      .trimEnd()
      .split('\n');
    expect(lines).toHaveLength(1 + (await list()).length);
    expect(lines).toContainEqual(expect.stringContaining(`${backup.id}  READY`));
  });

  test('export writes a file that another installation imports with the passphrase, and uses', async () => {
    await firstBackup();
    const older = new Set((await list()).map(({ id }) => id));
    const made = await quickKeyspan(['call', 'CreateKey', '{}'], { home: here.home.root });
    const KeyId = (JSON.parse(text(made)) as { KeyMetadata: { KeyId: string } }).KeyMetadata.KeyId;
    const params = JSON.stringify({ KeyId, Plaintext: PLAINTEXT.toString('base64') });
    const answer = JSON.parse(
      text(await quickKeyspan(['call', 'Encrypt', params], { home: here.home.root })),
    );
    const ciphertext = Buffer.from((answer as { CiphertextBlob: string }).CiphertextBlob, 'base64');
    // a membership change triggers a backup that contains the key
    const hsm = await callOperator(here.home, 'HsmAdd', {}, 60_000);
    const newer = await eventually(
      async () => (await list()).find(({ id, state }) => !older.has(id) && state === 'READY'),
      'another backup',
    );
    expect(hsm.state).toBe('ACTIVE');
    const exported = join(folder, 'exported');
    const key = file('passphrase', `${PASSPHRASE}\nand a remark\n`);
    const written = await run(['export', newer.id, '-o', exported, '--passphrase-file', key]);
    expect([written.code, written.stderr]).toEqual([0, '']);
    expect(text(written)).toContain(KMS_WARNING);
    expect(text(written)).toContain(
      `${newer.id} was written to ${exported}. Anyone with the passphrase can use its keys.`,
    );
    expect(readFileSync(exported).includes('app_user')).toBe(false);

    const { home } = there.daemon;
    const wrong = await run(['import', exported], home, 'another passphrase\n');
    expect(wrong).toMatchObject({
      code: 254,
      stderr: expect.stringContaining('encrypted with another'),
    });
    const outcome = await run(['import', exported, '--json'], home, `${PASSPHRASE}\n`);
    expect(JSON.parse(text(outcome)).warning).toContain(KMS_WARNING);
    const { id, cluster, region } = JSON.parse(text(outcome)) as BackupStatus;
    expect({ cluster, region }).toEqual({
      cluster: (await here.status()).cluster.id,
      region: REGION,
    });
    expect(await listImported()).toHaveLength(1);
    const { ClusterId } = await there.create({ SourceBackupId: id });
    const { HsmId = '' } = await there.createHsm(ClusterId);
    await there.active(ClusterId, 1);

    const { admin } = await callOperator(here.home, 'Credentials');
    const client = (await FrameClient.connect(join(home.runtime, `${HsmId}.sock`))).greet();
    const as = { session: await client.login('admin', admin?.password ?? ''), epoch: 1_000 };
    const user = { username: 'kmsuser', role: 'crypto-user', password: 'another-password' };
    await client.ask('user-change-password', user, as);
    const session = await client.login('kmsuser', user.password);
    const page = { filter: { attributes: {} }, limit: 100, verbose: false };
    const { keys } = await client.ask<'key-find'>('key-find', page, { session });
    const [found] = keys;
    expect(keys).toHaveLength(1);
    const { header, iv, tag, ...parts } = parseCiphertext(ciphertext) ?? expect.unreachable();
    const data = Buffer.concat([parts.ciphertext, tag]);
    const fields = { keyId: found?.id, iv, aad: authenticatedData(header), data };
    const opened = await client.ask<'decrypt'>('decrypt', fields, { session });
    expect(Buffer.from(opened.data)).toEqual(PLAINTEXT);
  });

  test('import refuses a damaged file', async () => {
    const damaged = join(folder, 'damaged');
    const key = file('passphrase', PASSPHRASE);
    await run(['export', (await firstBackup()).id, '-o', damaged, '--passphrase-file', key]);
    writeFileSync(damaged, readFileSync(damaged).subarray(0, -1));
    const { home } = there.daemon;
    const before = await listImported();
    const outcome = await run(['import', damaged], home, `${PASSPHRASE}\n`);
    expect(outcome.code).toBe(254);
    expect(outcome.stderr).toContain('KeyspanBackupRefused');
    expect(await listImported()).toEqual(before);
  });

  test.each([
    ['a short passphrase', ['import', '/nowhere'], 'short\n'],
    ['no passphrase', ['import', '/nowhere'], ''],
    [
      'two passphrases',
      ['export', 'backup-abcdefghijk', '-o', 'x'],
      `${PASSPHRASE}\nanother one\n`,
    ],
    ['an unknown backup', ['export', 'backup-abcdefghijk', '-o', 'x'], `${PASSPHRASE}\n`.repeat(2)],
    ['no output file', ['export', 'backup-abcdefghijk'], ''],
    ['an invalid region', ['import', 'x', '--region', 'nowhere'], ''],
  ])('is refused with %s', async (_what, args, input) => {
    const { code } = await run(args, here.home, input);
    expect([252, 254]).toContain(code);
    expect(existsSync('x')).toBe(false);
  });

  test('import of a missing file fails', async () => {
    const nowhere = join(temporaryDirectory(), 'nothing');
    const outcome = await run(['import', nowhere], here.home, `${PASSPHRASE}\n`);
    expect([outcome.code, outcome.stderr]).toEqual([254, expect.stringContaining('Refused')]);
    expect(outcome.stderr).toContain(`${nowhere} cannot be read: there is no such file`);
    const none = await run(['import', '/dev/zero'], here.home, `${PASSPHRASE}\n`);
    expect(none.stderr).toContain('/dev/zero is not an exported backup');
  });
});

test.each([
  ['/nowhere/x', 'there is no such folder (ENOENT)'],
  ['/', 'it is a folder (EISDIR)'],
])('export to %s fails with a reason', async (path, why) => {
  const { id } = await firstBackup();
  const key = file('passphrase', PASSPHRASE);
  const { code, stderr } = await run(['export', id, '-o', path, '--passphrase-file', key]);
  expect(code).toBe(252);
  const message = `The file ${path} cannot be written: ${why}`;
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: 'KeyspanUsage', message } });
});

test('a backup can be exported to a pipe and imported from one', async () => {
  const { id } = await firstBackup();
  const key = `--passphrase-file ${file('passphrase', PASSPHRASE)}`;
  const script = `keyspan backup export ${id} -o /dev/stdout ${key} |
    keyspan backup import /dev/stdin --region eu-north-1 ${key}
    keyspan backup export ${id} -o /dev/full ${key} || ls -A "$TMPDIR"`;
  const env = { KEYSPAN_HOME: here.home.root, TMPDIR: temporaryDirectory() };
  const { stdout, stderr } = await inShell(script, { env });
  expect(stdout).toMatch(/^Imported backup-[^\n]+\n$/);
  expect(stderr).toContain('/dev/full cannot be written: the disk is full');
  for (const output of [stdout, stderr]) expect(output).toContain(KMS_WARNING);
});

test('the warning stays out of a backup that shares its output with standard error', async () => {
  const { id } = await firstBackup();
  const key = `--passphrase-file ${file('passphrase', PASSPHRASE)}`;
  const script = `keyspan backup export ${id} -o /dev/stdout ${key} > merged 2>&1
    keyspan backup import merged --region eu-north-1 ${key}`;
  const { stdout } = await inShell(script, { env: { KEYSPAN_HOME: here.home.root }, cwd: folder });
  expect(stdout).toMatch(/^Imported backup-/);
});

test('an exported backup can be imported into the same installation', async () => {
  const { id } = await firstBackup();
  const again = join(folder, 'again');
  const key = file('passphrase', PASSPHRASE);
  await run(['export', id, '-o', again, '--passphrase-file', key]);
  const outcome = await run(['import', again, '--passphrase-file', key, '--region', 'eu-west-1']);
  expect(text(outcome)).toMatch(/^Imported backup-[a-z2-7]{11} of cluster-[a-z2-7]{11}, created /);
  const client = new sdk.CloudHSMV2Client({
    endpoint: (await here.status()).endpoints.aws,
    region: 'eu-west-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  });
  const { Backups } = await client.send(new sdk.DescribeBackupsCommand({}));
  client.destroy();
  expect(Backups).toMatchObject([{ BackupState: 'READY', CopyTimestamp: expect.any(Date) }]);
});
